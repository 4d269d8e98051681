"""Lab 1, milestone 3: the server over time. The scenarios mostly wait, so they run side by side.

They vary the session (just opened, half done, finished), the pause (just short enough, too long),
the other clients (silent, sending), and what comes next (a new piece, a duplicate, a new file).
"""

import contextlib
from collections.abc import Callable
from functools import partial

from labtools.author import Failed, Scene, Spoiled, check, relying_on, scenario_of
from labtools.checks.habits import if_demanded
from labtools.checks.lab01.fake_client import FIRST, LAST, MIDDLE, START, FakeClient, Server
from labtools.checks.lab01.peers import lacks, without_a_cap
from labtools.checks.lab01.protocol import ABANDON_AFTER, CORRUPT, KEEP_FINISHED, NAMES, new_name
from labtools.checks.lab01.server import server_that_handles_duplicate, upload

_check = partial(check, milestone=3, outcome=CORRUPT)
_early = partial(_check, starts_early=True)  # for the longest
_IDLE_TIME = 5.3  # s; more than a socket's timeout of 5 s
_LISTEN_TIME = 0.4  # s for an ack that need not come
_TWO_CLIENTS_CHECK = "two_clients_at_once"
_DUPLICATE_CHECK = "duplicate_data_is_acked_once_saved"
_NO_SESSION_CHECK = "data_without_a_session_is_survived"


@_early(points=3, requirement="R7", name="A session whose client is silent is abandoned")
def silent_session_is_abandoned(scene: Scene) -> None:
    """An unfinished session is abandoned after 3 s of silence, and nothing of its file is left."""
    server = Server(scene)
    client = FakeClient(server)
    client.send_up_to(MIDDLE)
    server.pause_until_expiry(ABANDON_AFTER)
    _expect_abandoned(server, client, MIDDLE + 1)
    if not server.habits.has_one_session:
        # The client that `pause_until_expiry` has used has a session too.
        with relying_on(scene, _TWO_CLIENTS_CHECK):
            FakeClient(server, name=client.file.name, udp=client.udp).finish()


@_early(points=1, requirement="R7", name="A silent session is abandoned while another client sends")
def busy_server_abandons_sessions(scene: Scene) -> None:
    """An unfinished session is abandoned after 3 s of silence, also while others are sending."""
    server = Server(scene)
    client = FakeClient(server)
    client.send(START)
    server.pause_until_expiry(ABANDON_AFTER, is_busy=True)
    _expect_abandoned(server, client, FIRST)


def _expect_abandoned(server: Server, client: FakeClient, awaited: int) -> None:
    client.file.expect_nothing_left()
    if not server.habits.has_one_session:
        _expect_no_session(server, client, awaited)
    # This server acknowledges data from any address, so only a saved file shows a kept session.
    elif all(client.offer(number, _LISTEN_TIME) > number for number in range(awaited, LAST + 1)):
        client.file.arrives()
    client.file.expect_nothing_left()


def _expect_no_session(server: Server, client: FakeClient, number: int) -> None:
    """Fail at an ack that shows a session. A crash, or an ack to any address, belongs to R8."""
    try:
        client.send_without_a_session(number, _LISTEN_TIME)
    except Failed:
        is_kept = bool(client.reply)
        if server.habits.has_one_session:
            is_kept = client.is_acked(number) and not lacks(server.scene, _NO_SESSION_CHECK)
        needs = [] if is_kept else [_NO_SESSION_CHECK]
        with relying_on(server.scene, *needs):
            raise


@_early(points=2, requirement="R7", name="Pauses of less than 3 s do not end a session")
def short_silence_is_survived(scene: Scene) -> None:
    """An unfinished session lasts until its client has been silent for more than 3 s.
    A duplicate ends a silence too.
    """
    _pause_twice(Server(scene), START, FIRST)


@scenario_of(short_silence_is_survived)
def duplicate_data_ends_a_silence(scene: Scene) -> None:
    _pause_around_a_duplicate(scene, MIDDLE, _DUPLICATE_CHECK)


@scenario_of(short_silence_is_survived)
def duplicate_start_ends_a_silence(scene: Scene) -> None:
    _pause_around_a_duplicate(scene, START, "duplicate_start_is_acked")


def _pause_around_a_duplicate(scene: Scene, number: int, duplicate_check: str) -> None:
    with relying_on(scene, duplicate_check):
        server = server_that_handles_duplicate(scene, number)
    with if_demanded(scene, "A duplicate ends a silence too"), without_a_cap():
        _pause_twice(server, number, number)


def _pause_twice(server: Server, before: int, between: int) -> None:
    """Pause for more than 3 s in all, with one message between the pauses."""
    client = FakeClient(server)
    client.send_up_to(before)
    server.pause(1.7)
    client.send(between)
    server.pause(ABANDON_AFTER - 0.4)
    client.finish()


@_check(
    points=3, requirement="R9", name="The last data message is acknowledged again after the end"
)
def finished_session_is_kept(scene: Scene) -> None:
    """A finished session is kept for 1 s, so that a duplicate of its last message gets an ack."""
    server = Server(scene)
    can_be_excused = not (scene.is_attached or lacks(scene, _DUPLICATE_CHECK))
    ignores_duplicates = can_be_excused and not _acks_a_duplicate(server)

    def scenario(last: int, before: float, after: float, *checks: str) -> None:
        finished_client = partial(_finished_client, server, last, before, after)
        if ignores_duplicates and last != START and _shows_a_session(server, finished_client):
            checks += (_DUPLICATE_CHECK,)
        with relying_on(scene, *checks), without_a_cap():  # A lost last ack only costs points.
            client = finished_client()
            client.send(last)
            client.send(last)
            if last != START:  # R4 has a check of its own for saving an empty file.
                client.finish()

    # The 1 s counts from the last message, however long the file took and whichever client is next.
    empty = START, 0, 0.1, "empty_file_is_saved", "duplicate_start_is_acked"
    rows = (LAST, 1.0, KEEP_FINISHED - 0.35), (FIRST, 0, 0, _TWO_CLIENTS_CHECK), empty
    server.each(rows, lambda row: scenario(*row), most_failures=1)


def _finished_client(server: Server, last: int, before: float, after: float) -> FakeClient:
    """Send a file, with pauses of so many seconds before and after its last message."""
    client = FakeClient(server, size=last * server.habits.piece)
    client.send_up_to(last - 1)
    server.pause(before)
    client.send(last)
    if not (after or server.habits.has_one_session):
        FakeClient(server).offer(START)
    server.pause(after)
    return client


def _acks_a_duplicate(server: Server) -> bool:
    """Tell whether a duplicate in the middle of a file gets its ack."""
    client = FakeClient(server)
    with without_a_cap():
        client.send_up_to(FIRST)
    try:
        return client.offer(FIRST, _LISTEN_TIME) > FIRST
    except Failed:  # The server has ended.
        return False


def _shows_a_session(server: Server, finished_client: Callable[[], FakeClient]) -> bool:
    """Tell whether a server that ignores duplicates shows a finished session in another way.

    The task demands neither way, so these steps can only excuse a failure.
    """
    for probe in _acks_a_further_piece, _ignores_a_replay:
        is_kept = False
        is_late = False
        with contextlib.suppress(Failed):
            client = finished_client()
            is_late = client.silence() > KEEP_FINISHED
            is_kept = probe(server, client)
        server.restart()
        if is_kept:
            return True
        if is_late:
            raise Spoiled("the grader sends within the session's time", "it was held up")
    return False


def _acks_a_further_piece(server: Server, client: FakeClient) -> bool:
    """Tell whether data beyond the file's end gets an ack, but not if a stranger sends it."""
    number = client.awaited
    size = number * server.habits.piece
    same_address = FakeClient(server, size=size, udp=client.udp)
    if same_address.offer(number, _LISTEN_TIME) < number:
        return False
    stranger = FakeClient(server, size=size)
    return stranger.offer(number, _LISTEN_TIME) < number


def _ignores_a_replay(server: Server, client: FakeClient) -> bool:
    """Tell whether the file's first messages begin a new upload only if a stranger sends them."""
    client.offer(START)
    client.offer(FIRST, _LISTEN_TIME)
    stranger = FakeClient(server, client.file.data, name=client.file.name)
    stranger.send_up_to(FIRST)  # Its acks also prove that the server has read the replay.
    return not client.is_acked(FIRST)


@_check(points=2, requirement="R9", name="A finished session is removed")
def finished_session_is_removed(scene: Scene) -> None:
    """A finished session is removed after 1 s."""
    _expect_removal_after_the_end(Server(scene), is_busy=False)


@scenario_of(finished_session_is_removed)
def removed_while_another_client_sends(scene: Scene) -> None:
    with relying_on(scene, _TWO_CLIENTS_CHECK, busy_server_abandons_sessions):
        _expect_removal_after_the_end(Server(scene), is_busy=True)


def _expect_removal_after_the_end(server: Server, is_busy: bool) -> None:
    client = FakeClient(server)
    client.send_up_to(LAST)
    server.pause_until_expiry(KEEP_FINISHED, is_busy)
    _expect_no_session(server, client, LAST)
    if not (is_busy or server.habits.has_one_session):
        client.finish()  # The file must outlast its session.
        with relying_on(server.scene, _TWO_CLIENTS_CHECK):
            FakeClient(server, udp=client.udp).finish()


@_early(
    points=1,
    requirement="R3",
    milestone=2,
    name="Several files in a row: a name with a blank, and a name that exists",
)
def server_works_with_the_reference(scene: Scene) -> None:
    """After a file, and after an idle time, the server goes on serving. It replaces older files."""
    server = Server(scene)

    def one_name() -> None:
        name = new_name(scene)
        large = (100_000, "small_and_large_files_are_saved")
        empty = (0, "empty_file_is_saved")
        for size, *checks in (1400,), (1000,), (1000,), large, empty:
            with relying_on(scene, *checks):
                upload(FakeClient(server, size=size, name=name, queues=True))
            # A server without R6 would take the next start message of this name for a duplicate.
            FakeClient(server, queues=True).send_the_rest()

    def other_names() -> None:
        for form in NAMES:
            upload(FakeClient(server, name=new_name(scene, form), queues=True))

    server.each([one_name, other_names], lambda scenario: scenario(), most_failures=1)


@scenario_of(server_works_with_the_reference, milestone=3)
def after_an_idle_time(scene: Scene) -> None:
    server = Server(scene)
    FakeClient(server).finish()
    server.pause(_IDLE_TIME)
    FakeClient(server).finish()
