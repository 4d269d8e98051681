"""The checks of the Nim lab."""

from labtools.author import GrpcServer, Lab, Scene, check, expect, require, setting_up

lab = Lab("nim", programs={"server": "server.py PORT"})


def start(scene: Scene, stones: int) -> tuple[GrpcServer, int]:
    """Return a new server and the id of a game. A server that cannot start one has no excuse."""
    with setting_up():
        server = scene.serve_grpc("server")
        game = server.call("Start", stones=stones)
        require(game.stones > 0, "a game with stones", "an empty heap")
    with setting_up(games_start):
        expect((game.stones, game.turn), (stones, 1), "the stones and the turn")
    return server, game.id


@check(points=20, requirement="R1", milestone=1)
def games_start(scene: Scene) -> None:
    """Start returns a new game in which player 1 has the turn."""
    server = scene.serve_grpc("server")
    stones = scene.random.randint(5, 99)
    first = server.call("Start", stones=stones)
    second = server.call("Start", stones=stones)
    expect(first.stones, stones, "the number of stones")
    expect(first.turn, 1, "the turn")
    require(first.id != second.id, "a new id for each game", f"{first.id} twice")


@check(points=20, requirement="R2", milestone=1)
def players_take_turns(scene: Scene) -> None:
    """A move removes stones and passes the turn."""
    stones = scene.random.randint(10, 99)
    server, game = start(scene, stones)
    for player, count in ((1, 3), (2, 1), (1, 2)):
        state = server.call("Take", game=game, player=player, count=count)
        stones -= count
        expect(state.stones, stones, "the number of stones")
        expect(state.turn, 3 - player, "the turn")
        expect(state.winner, 0, "the winner")


@check(points=15, requirement="R2", milestone=1)
def last_stone_wins(scene: Scene) -> None:
    """The player who takes the last stone wins."""
    server, game = start(scene, 4)
    with setting_up():
        state = server.call("Take", game=game, player=1, count=1)
        require(state.stones > 0, "some stones after the first move", "an empty heap")
    with setting_up(players_take_turns):
        expect((state.stones, state.turn), (3, 2), "the stones and the turn")
    state = server.call("Take", game=game, player=2, count=3)
    expect(state.winner, 2, "the winner")
    expect(state.turn, 0, "the turn")


@check(points=10, requirement="R3", milestone=2)
def unknown_game_is_refused(scene: Scene) -> None:
    """A move in an unknown game ends with NOT_FOUND."""
    server, game = start(scene, 5)
    expect(server.status("Take", game=game + 1, player=1, count=1), "NOT_FOUND", "the status")


@check(points=15, requirement="R3", milestone=2)
def move_out_of_turn_is_refused(scene: Scene) -> None:
    """A move out of turn, or after the end, ends with FAILED_PRECONDITION."""
    server, game = start(scene, 2)
    early = server.status("Take", game=game, player=2, count=1)
    expect(early, "FAILED_PRECONDITION", "the status of a move out of turn")
    with setting_up(players_take_turns):
        expect(server.call("Take", game=game, player=1, count=2).stones, 0, "the number of stones")
    late = server.status("Take", game=game, player=2, count=1)
    expect(late, "FAILED_PRECONDITION", "the status of a move after the end")


@check(points=20, requirement="R3", milestone=2)
def wrong_count_is_refused(scene: Scene) -> None:
    """A wrong count ends with its status, and changes nothing."""
    server, game = start(scene, 2)
    for count, wanted in ((0, "INVALID_ARGUMENT"), (4, "INVALID_ARGUMENT"), (3, "OUT_OF_RANGE")):
        status = server.status("Take", game=game, player=1, count=count)
        expect(status, wanted, f"the status of taking {count} of 2 stones")
    state = server.call("Take", game=game, player=1, count=1)
    expect(state.stones, 1, "the number of stones after a correct move")
