"""Lab 1, reliable file transfer over UDP: the judge is the other side and loses messages."""

from labtools.grading.checks import lab01_dialects
from labtools.grading.checks.lab01_client import (  # noqa: F401 (rubrics name them)
    client_gives_up,
    client_gives_up_in_the_middle,
    client_keeps_to_buf_size,
    client_repeats_what_is_not_acked,
    client_sends_any_file,
    client_sends_file,
    client_sends_start,
    client_takes_the_awaited_ack_only,
    client_waits_for_each_ack,
    client_waits_half_a_second,
    client_works_with_the_reference,
)
from labtools.grading.checks.lab01_peers import (
    CLIENT,
    MAX_DATAGRAM,
    SERVER,
    Dialect,
    RawClient,
    RawServer,
    Server,
    binary,
    content,
    show,
)
from labtools.grading.checks.launching import OTHER_HOST, attempt, check_command_lines, note_broken
from labtools.grading.scene import Failed, Scene, check

ABANDON_AFTER = 3.0  # s of silence
KEEP_FINISHED = 1.0  # s
SWEEP_TIME = 1.3  # s by which a server may be late: many look for old sessions once a second


def gate(scene: Scene) -> None:
    """The server listens, or the client sends a start message."""
    failures = SERVER.learn(scene, Server), lab01_dialects.learn_client(scene)
    if all(failures):
        raise failures[0]
    lab01_dialects.learn(scene)
    note_broken(scene, [SERVER, CLIENT])


def command_lines(scene: Scene) -> None:
    def client(scene: Scene) -> None:
        own = scene.learned.get("own file")
        seen = f"it opens {own}; the other tests put their data there"
        check(not own, "the client sends the file that it is given", seen, certain=True)
        for host in (OTHER_HOST, "localhost"):
            RawServer(scene, host=host)

    check_command_lines(scene, {SERVER: Server, CLIENT: client})


def start_is_acked(scene: Scene) -> None:
    client = RawClient(Server(scene))
    client.dialect = Dialect(client.dialect.delimiter)
    ack = client.exchange(client.start)
    check(int(ack[2] or 0), "a | 1 | buf_size", show(ack[0]), certain=True)


def data_is_acked(scene: Scene) -> None:
    client = RawClient(Server(scene))
    client.dialect = client.dialect._replace(data_step=1)
    for message in client.begin():
        ack = client.exchange(message)
        check(not ack[2], f"a | {int(ack[1])}", show(ack[0]), certain=True)


def numbers_begin_at_seqno0(scene: Scene) -> None:
    RawClient(Server(scene), seqno0=scene.random.randint(20, 98)).transfer().check_received()


def file_is_saved(scene: Scene) -> None:
    RawClient(Server(scene)).transfer().check_name()


def data_is_raw(scene: Scene) -> None:
    RawClient(Server(scene), binary(scene)).transfer().check_saved()


def datagram_of_buf_size(scene: Scene) -> None:
    probe = RawClient(Server(scene))
    probe.begin()
    probe.program.stop()
    size = min(probe.buf_size or 100, MAX_DATAGRAM)
    client = RawClient(Server(scene), content(scene, 3 * size))
    client.begin()
    scene.note_step(f"fill each data message to {size} bytes")
    client.deliver(client.pieces(size))
    client.check_received()


def empty_file_is_saved(scene: Scene) -> None:
    RawClient(Server(scene), b"").transfer().check_received()


def small_and_large_files_are_saved(scene: Scene) -> None:
    for size in (1, 350_000):
        RawClient(Server(scene), content(scene, size)).transfer().check_received()


def duplicate_start_is_acked(scene: Scene) -> None:
    client = RawClient(Server(scene))
    messages = client.begin()
    ack = client.repeat(client.start)
    check(ack[2] or not client.buf_size, "the buf_size in this ack too", show(ack[0]), certain=True)
    client.deliver(messages)
    client.check_received()


def _save_despite_a_duplicate(scene: Scene, needs_ack: bool = False) -> None:
    client = RawClient(Server(scene))
    messages = client.begin()
    client.deliver(messages[:2])
    resend = client.repeat if needs_ack else client.is_acked
    resend(messages[1])
    client.deliver(messages[2:])
    client.check_received()


def duplicate_data_is_acked_once_saved(scene: Scene) -> None:
    _save_despite_a_duplicate(scene, needs_ack=True)


def late_duplicates_change_nothing(scene: Scene) -> None:
    if failure := attempt(scene, _send_late_duplicates):
        any_damages = attempt(scene, _save_despite_a_duplicate) and not attempt(scene, _send_a_file)
        if not any_damages:
            raise failure
        scene.remark("Any duplicate damages a file; that costs only the test of duplicate data.")


def _send_a_file(scene: Scene) -> None:
    RawClient(Server(scene)).transfer().check_received()


def _send_late_duplicates(scene: Scene) -> None:
    client = RawClient(Server(scene))
    messages = client.begin()
    client.deliver(messages[:3])
    scene.trace.fault(client.lane, "delayed duplicates arrive")
    for message in (messages[0], client.start):
        client.is_acked(message)  # other tests want the acks
    client.deliver(messages[3:])
    client.check_received()


def early_data_is_not_taken(scene: Scene) -> None:
    client = RawClient(Server(scene))
    messages = client.begin()
    client.exchange(messages[0])
    scene.trace.fault(client.lane, "message 3 overtakes message 2")
    expected = "the server goes on waiting for message 2"
    check(not client.is_acked(messages[2]), expected, "it has acknowledged message 3", certain=True)
    client.deliver(messages[1:])
    client.check_received()


def two_clients_at_once(scene: Scene) -> None:
    server = Server(scene)
    queues = {client: client.begin() for client in (RawClient(server), RawClient(server))}
    scene.note_step("let the two clients take turns")
    for k in range(max(map(len, queues.values())) - 1):
        for client, messages in queues.items():
            client.deliver(messages[:-1][k : k + 1])
    for client, messages in queues.items():
        client.exchange(messages[-1])
        client.check_received()


def _wake(server: Server) -> None:
    """Let another client speak: some servers remove old sessions only after a message."""
    if not server.scene.learned.get("one session"):  # which the other client would replace
        other = RawClient(server)
        other.is_acked(other.start)


def _serves_one_file(server: Server) -> bool:
    """Tell whether it has ended on purpose, as it does after a file; one test charges for that."""
    if server.program.running or "Traceback" in server.program.err:
        return False
    return RawClient(Server(server.scene)).transfer().program.ends(KEEP_FINISHED + SWEEP_TIME)


def _check_abandoned(client: RawClient, rest: list[bytes]) -> None:
    expected = f"the session is abandoned after {ABANDON_AFTER:g} s of silence"
    left = [path.name for path in client.namesakes() if path.stat().st_size]
    runs_on = client.program.running or _serves_one_file(client.server)
    check(runs_on, f"{expected}, and the server runs on", client.program.tail())
    if client.is_acked(rest[0]):
        # A server may acknowledge data of no session, as long as it makes no file of it.
        check(client.scene.learned.get("saves"), expected, "its next message is acknowledged")
        try:
            client.deliver(rest[1:])
            client.check_saved()
        except Failed:
            pass
        else:
            raise Failed(expected, "the transfer went on, and the file was saved")
    check(not left, "nothing is left of an abandoned file", f"there is {', '.join(left)}")


def silent_session_is_abandoned(scene: Scene) -> None:
    client = RawClient(server := Server(scene))
    messages = client.begin()
    client.deliver(messages[:2])
    server.pause(ABANDON_AFTER + SWEEP_TIME)
    _wake(server)
    _check_abandoned(client, messages[2:])


def busy_server_abandons_sessions(scene: Scene) -> None:
    client = RawClient(server := Server(scene))
    messages = client.begin()
    other = RawClient(server, content(scene, 30_000))
    scene.note_step("send no data, while another client sends a message every 0.2 s")
    scene.trace.fault(client.lane, "falls silent")
    for message in [other.start, *other.pieces()][: round((ABANDON_AFTER + SWEEP_TIME) / 0.2)]:
        other.send(message)
        other.replies(0.2)
    _check_abandoned(client, messages)


def short_silence_is_survived(scene: Scene) -> None:
    client = RawClient(server := Server(scene))
    messages = client.begin()
    for message, seconds in zip(messages, (1.7, ABANDON_AFTER - 0.4), strict=False):
        server.pause(seconds)
        client.exchange(message, f" after {seconds:g} s of silence")
    client.deliver(messages[2:])
    client.check_received()


def data_without_a_session_is_survived(scene: Scene) -> None:
    stranger = RawClient(server := Server(scene))
    scene.note_step("send no start message, like a client whose session was abandoned")
    stranger.is_acked(stranger.pieces()[2])
    RawClient(server).transfer().check_received()


def _repeat_data(scene: Scene) -> None:
    client = RawClient(Server(scene))
    first = client.begin()[0]
    client.exchange(first)
    client.repeat(first)


def _watch_the_removal(scene: Scene) -> None:
    """Raise Failed unless the server prints or saves something about 1 s after a transfer."""
    client = RawClient(server := Server(scene)).transfer()
    server.pause(KEEP_FINISHED - 0.35)
    before = server.program.out, client.saved()
    server.pause(SWEEP_TIME)
    check((server.program.out, client.saved()) != before, "a sign of the removal", "none")


def finished_session_is_kept(scene: Scene) -> None:
    client = RawClient(server := Server(scene)).transfer()
    server.pause(KEEP_FINISHED - 0.35)
    try:
        client.any_ack(client.pieces()[-1])
    except Failed:
        # A server that acknowledges no duplicate at all pays for that in the test about them.
        if attempt(scene, _repeat_data) and not attempt(scene, _watch_the_removal):
            return
        raise
    damage = attempt(scene, lambda scene: client.check_received())
    if damage and not attempt(scene, duplicate_data_is_acked_once_saved):  # else charged there
        raise damage


def finished_session_is_removed(scene: Scene) -> None:
    client = RawClient(server := Server(scene)).transfer()
    last = client.pieces()[-1]
    server.pause(KEEP_FINISHED + SWEEP_TIME)
    _wake(server)
    runs_on = server.program.running or _serves_one_file(server)
    check(runs_on, "the server runs on after a transfer", server.program.tail())
    if client.is_acked(last):
        scene.note_step("see whether the server acknowledges that for any client")
        expected = f"the finished session is removed after {KEEP_FINISHED:g} s"
        check(RawClient(server).is_acked(last), expected, "its last message is still acknowledged")
    client.check_received()


def server_works_with_the_reference(scene: Scene) -> None:
    client = RawClient(server := Server(scene)).transfer()
    client.check_received()
    server.pause(KEEP_FINISHED + SWEEP_TIME)
    second = RawClient(server)
    second.name = f"my {client.name}.bak"
    second.transfer().check_name(exact=False)
    third = RawClient(server)
    third.name = client.name
    scene.note_step(f"send another {client.name}, which must replace the older file")
    third.transfer().check_name(exact=False)
