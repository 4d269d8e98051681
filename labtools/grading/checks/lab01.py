"""Lab 1, reliable file transfer over UDP: the judge is the other side and loses messages."""

import contextlib
import statistics
import time

from labtools.grading.checks import lab01_dialects, patience
from labtools.grading.checks.lab01_peers import (
    CLIENT,
    MAX_DATAGRAM,
    SERVER,
    Dialect,
    RawClient,
    RawServer,
    Server,
    content,
    show,
)
from labtools.grading.checks.launching import OTHER_HOST, attempt, check_command_lines, note_broken
from labtools.grading.scene import Failed, Scene, check

ABANDON_AFTER = 3.0  # s of silence
KEEP_FINISHED = 1.0  # s
SWEEP_TIME = 1.3  # s by which a server may be late: many look for old sessions once a second
SENDS = 5, 6  # of one message; "5 retries" is read with and without the first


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


def _binary(scene: Scene) -> bytes:
    """Return data that a program changes if it decodes, strips or splits it."""
    return b" | d | 2 | " + bytes(range(256)) + scene.random.randbytes(1500) + b"| |\r\n | 7 | \n"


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
    RawClient(Server(scene), _binary(scene)).transfer().check_saved()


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


def duplicate_data_is_acked_once_saved(scene: Scene) -> None:
    client = RawClient(Server(scene))
    messages = client.begin()
    client.deliver(messages[:2])
    client.repeat(messages[1])
    client.deliver(messages[2:])
    client.check_received()


def late_duplicates_change_nothing(scene: Scene) -> None:
    if failure := attempt(scene, _send_late_duplicates):
        if not attempt(scene, _save_despite_a_duplicate) or attempt(scene, _send_a_file):
            raise failure
        scene.remark("Any duplicate damages a file; that costs only the test of duplicate data.")


def _send_a_file(scene: Scene) -> None:
    RawClient(Server(scene)).transfer().check_received()


def _save_despite_a_duplicate(scene: Scene) -> None:
    client = RawClient(Server(scene))
    messages = client.begin()
    client.deliver(messages[:2])
    client.is_acked(messages[1])
    client.deliver(messages[2:])
    client.check_received()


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


def client_sends_start(scene: Scene) -> None:
    server = RawServer(scene)
    fields = [field.strip() for field in server.start[2].decode("latin-1").split("|")]
    wanted = [fields[0] if "own file" in scene.learned else server.name, str(server.size)]
    expected = " | ".join(["s", "seqno0", *wanted])
    check(fields == wanted, expected, show(server.start[0]), certain=True)


def client_sends_file(scene: Scene) -> None:
    server = RawServer(scene)
    for seqno, message in enumerate(server.check_file(), int(server.start[1]) + 1):
        check(int(message[1]) == seqno, f"the seqno {seqno}", show(message[0]), certain=True)


def client_sends_any_file(scene: Scene) -> None:
    seen = "it takes pictures only"
    check(not scene.learned.get("pictures"), "the client sends any file", seen, certain=True)
    for data in (b"x", _binary(scene), content(scene, 120_000)):
        RawServer(scene, data).check_file()
    RawServer(scene, b"")


def _longest_message(scene: Scene, least: int) -> int:
    """Offer a buf_size just above `least`; raise Failed unless the client keeps to it."""
    server = RawServer(scene, content(scene, 20_000))
    server.buf_size = least + scene.random.randint(0, 40)
    expected = f"no data message is longer than the buf_size of {server.buf_size}"
    message, lengths = server.start, [0]
    while sum(lengths) < server.size * 0.8:  # another test is about the file's end
        message = server.follow(message)
        lengths.append(len(message[0]))
        seen = f"`{show(message[0])}` has {lengths[-1]} bytes with its header"
        check(lengths[-1] <= server.buf_size, expected, seen, certain=True)
    return max(lengths)


def client_keeps_to_buf_size(scene: Scene) -> None:
    try:
        _longest_message(scene, 120)
    except Failed:  # some leave so much room for the header that none is left for data
        if _longest_message(scene, 400) >= _longest_message(scene, 700):
            raise
        scene.remark("The client keeps to a buf_size of 400, but not to one of 120.")


def _check_waits(server: RawServer, message: bytes) -> None:
    server.scene.note_step(f"hold back the ack to `{show(message)}`")
    for datagram in server.replies(0.2):
        if datagram != message:
            expected = f"no other message or data before the ack to `{show(message)}`"
            same = " again, but with other data" if show(datagram) == show(message) else ""
            raise patience.failure(expected, f"`{show(datagram)}`{same}", server.program)


def client_waits_for_each_ack(scene: Scene) -> None:
    server = RawServer(scene)
    message = server.start
    for _ in range(3):
        _check_waits(server, message[0])
        message = server.follow(message)


def client_takes_the_awaited_ack_only(scene: Scene) -> None:
    server = RawServer(scene)
    first = server.follow(server.start)
    second = server.follow(first)
    scene.note_step("acknowledge the first data message once more")
    scene.trace.fault(server.lane, "a delayed ack arrives")
    server.ack(first)
    _check_waits(server, second[0])
    server.follow(second)


def client_repeats_what_is_not_acked(scene: Scene) -> None:
    server = RawServer(scene)
    message = server.start
    for _ in range(2):
        if (again := server.retry(message)) != message[0]:
            raise server.failure(f"`{show(message[0])}` again, since its ack was lost", again)
        message = server.follow(message)


def client_waits_half_a_second(scene: Scene) -> None:
    for kind in ("start", "data"):
        server = RawServer(scene)
        message = server.start if kind == "start" else server.follow(server.start)
        waits, again = [], True
        while again and len(waits) < 3 and sum(waits) < 2:
            begun = time.monotonic()
            again = server.retry(message)
            waits.append(time.monotonic() - begun - (0 if again else patience.LAST_TIME))
        waited = statistics.median(waits)
        expected = f"the client waits 0.5 s for the ack to a {kind} message"
        check(0.35 < waited < 0.75, expected, f"{waited:.1f} s\n{server.program.tail()}")


def client_gives_up(scene: Scene) -> None:
    server = RawServer(scene)
    has_waited = not server.program.ends(0.3)
    count = server.fall_silent(server.start)
    never_retries = count == 1 and has_waited  # client_repeats_what_is_not_acked charges that
    check(count in SENDS or never_retries, "the start message and 5 retries", f"{count} in all")


def client_gives_up_in_the_middle(scene: Scene) -> None:
    server = RawServer(scene)
    message = server.follow(server.start)
    count = 1
    if server.retry(message) and server.retry(message):  # these do not count for the next message
        count = server.fall_silent(server.follow(message))
    check(server.program.ends(0), "the client ends when no ack comes", server.program.tail())
    if count not in SENDS:
        with contextlib.suppress(Failed):
            other = RawServer(scene)
            if other.fall_silent(other.start) == count:
                return  # client_gives_up charges this count
        raise Failed("each data message and 5 retries", f"{count} in all")


def client_works_with_the_reference(scene: Scene) -> None:
    server = RawServer(scene)
    server.dialect = Dialect(server.dialect.delimiter)
    server.check_file()
    server.check_end()
