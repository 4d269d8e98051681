"""Lab 6c, milestone 1: what a server has promised is still there after a kill."""

from labtools.author import Scene, check, pass_time, require, scenario_of, show
from labtools.grading.checks.lab06.programs.invariants import TWO_LEADERS
from labtools.grading.checks.lab06.programs.server import VOTE
from labtools.grading.checks.lab06.programs.settings import Times
from labtools.grading.checks.lab06b.driver.store import DIVERGENCE, LOSS
from labtools.grading.checks.lab06c.driver.lone import LoneServer, Place
from labtools.grading.checks.lab06c.driver.store import Store, new_key


@check(points=5, requirement="R2", milestone=1, name="The term is saved", outcome=LOSS)
def term_is_saved(scene: Scene) -> None:
    """A restarted server has the term of the last heartbeat that it has answered."""
    server = LoneServer(scene)
    server.take()
    server.restart()
    term = server.term_of(1)
    server.require(term >= server.term, f"a term of at least {server.term}", f"the term {term}")


@check(points=6, requirement="R2", milestone=1, name="A vote is saved", outcome=TWO_LEADERS)
def vote_is_saved(scene: Scene) -> None:
    """A server that has voted gives no other candidate of that term a vote after a restart."""
    server = LoneServer(scene)
    reply = server.vote(0)
    require(reply.result, "it votes for the first candidate of a term", show(reply))
    _keeps_its_vote(server, "server 0")


@scenario_of(vote_is_saved)
def only_the_vote_changes(scene: Scene) -> None:
    server = LoneServer(scene)
    last = server.take(values=["a"])
    server.next_term()
    server.vote(2)  # It refuses this empty log, but takes the term.
    if server.vote(0, last).result:
        _keeps_its_vote(server, "server 0", last)
    else:
        scene.is_in_doubt = True  # Its timer has run out.


@check(
    points=5,
    requirement="R2",
    milestone=1,
    name="A candidate saves its own vote",
    outcome=TWO_LEADERS,
)
def own_vote_is_saved(scene: Scene) -> None:
    """A candidate that is killed as it asks for votes gives no other one a vote in that term."""
    server = LoneServer(scene)
    server.term_of(1)
    kill = server.cluster.kill_at(lambda call: call.method.name == VOTE, f"the next {VOTE}")
    server.term = server.until(lambda: kill.caught, "it stands for election")[0].request.term
    _keeps_its_vote(server, "itself")


def _keeps_its_vote(server: LoneServer, chosen: str, last: Place = (0, 0)) -> None:
    server.restart()
    reply = server.vote(2, last)
    expected = f"it refuses server 2, since it has voted for {chosen} in term {server.term}"
    server.require(not reply.result, expected, "it votes again")
    server.scene.is_in_doubt |= reply.term > server.term  # Its timer was faster than the request.
    server.next_term()
    require(server.vote(2, last).result, "it votes again in a later term", "it refuses")


@check(points=7, requirement="R3", milestone=1, name="A follower saves entries", outcome=LOSS)
def follower_saves_before_it_replies(scene: Scene) -> None:
    """A follower that is killed right after it has returned True still has the entries."""
    server, last = LoneServer(scene), (0, 0)
    for values in ["a", "b"], ["c"]:
        server.take(last)  # The term comes first, so that the entries alone must cause a save.
        last = server.take(last, values)
        server.restart()
        _require_end(server, last, (last[0] + 1, last[1]))


@check(points=5, requirement="R3", milestone=1, name="A repaired log is saved", outcome=LOSS)
def replaced_entries_stay_replaced(scene: Scene) -> None:
    """Entries that a new leader has replaced do not come back at a restart."""
    _replace(LoneServer(scene), ["b", "c"], by=["x"])


@scenario_of(replaced_entries_stay_replaced)
def the_log_keeps_its_length(scene: Scene) -> None:
    _replace(LoneServer(scene), ["b"], by=["x"])


def _replace(server: LoneServer, values: list[str], by: list[str]) -> None:
    first, old = (1, server.term), server.take(values=["a", *values])
    server.next_term()
    server.take(first)
    new = server.take(first, by)
    _let_it_save(server, new)
    server.restart()
    _require_end(server, new, old)


def _let_it_save(server: LoneServer, last: Place) -> None:
    """Send a few heartbeats, since a save that is only late is for another check."""
    for _ in range(3):
        server.append(last)
        pass_time(Times().often)


def _require_end(server: LoneServer, last: Place, absent: Place) -> None:
    expected = "its log ends with entry {} of term {}, as before the kill".format(*last)
    server.require(server.has(last), expected, "it refuses a heartbeat that follows this entry")
    seen = "it accepts a heartbeat that follows entry {} of term {}".format(*absent)
    server.require(not server.has(absent), expected, seen)


@check(points=6, requirement="R4", milestone=1, name="A leader saves its entry", outcome=LOSS)
def leader_saves_its_own_entry(scene: Scene) -> None:
    """A write that a leader has committed with one follower survives on the leader's disk."""
    store = Store(scene, down=[2])
    store.client().set(store.key, "a").send()
    leader = store.leader()
    store.kill(leader, 1 - leader)
    store.doubt_after(min((term for _, term in store.entries(store.key)), default=store.term))
    store.cluster.start(leader, 2)
    store.require_kept({store.key: "a"}, f"server {leader} has saved the entry that it has counted")


@check(
    points=4,
    requirement="R5",
    milestone=1,
    name="A restart commits nothing",
    outcome=DIVERGENCE,
)
def restart_applies_only_what_is_committed(scene: Scene) -> None:
    """A restarted server applies a saved entry when a leader calls it committed, and not before."""
    server = LoneServer(scene)
    last = server.take(values=["a"])
    _let_it_save(server, last)
    server.restart()
    reply = server.call("GetVal", key=server.key)
    server.require(not reply.success, "no value, since the entry is not committed", show(reply))
    server.next_term()
    server.take(last, commit=1)
    server.await_value(1, server.key)


@check(points=6, requirement="R1", milestone=1, name="Writes outlive all servers", outcome=LOSS)
def writes_survive_a_kill_of_all(scene: Scene) -> None:
    """After a kill of all servers, a majority rebuilds the store from its data directories."""
    store, values = Store(scene, down=[2]), {new_key(scene): it for it in ("a", "Волга")}
    client = store.client()
    for key, value in values.items():
        client.set(key, value).send()
    store.kill_all_at_rest()
    has_files = any(store.cluster.data(0).iterdir())
    require(has_files, "server 0 has files in its --data-dir", "that is empty", certain=True)
    store.cluster.start(0, 1)
    store.require_kept(values, "no write that has returned success is lost")
