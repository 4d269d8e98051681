"""Whole transfers under loss, duplication and reordering: each program alone, and the two."""

import threading

from labtools.author import Datagram, Fault, Program, Scene, UdpRelay, check, failure, require, wait
from labtools.grading.checks.lab01 import invariants
from labtools.grading.checks.lab01.peers import Server, Upload, note_end
from labtools.grading.checks.lab01.played_client import RawClient
from labtools.grading.checks.lab01.played_server import RETRY_TIME, RawServer, start_client
from labtools.grading.checks.lab01.protocol import (
    DATA,
    MAX_DATAGRAM,
    Habits,
    ack_number,
    content,
    show,
)

_PIECES = 9  # of a file, at least
# The checks of single faults, which a whole schedule meets again.
_OF_THE_SERVER = (
    *("file_is_saved", "numbers_begin_at_seqno0", "two_clients_at_once"),
    *("duplicate_start_is_acked", "duplicate_data_is_acked_once_saved"),
    *("late_duplicates_change_nothing", "finished_session_is_kept"),
    *("short_silence_is_survived", "server_works_with_the_reference"),
)
_OF_THE_CLIENT = (
    *("client_sends_file", "client_waits_for_each_ack", "client_takes_the_awaited_ack_only"),
    *("client_repeats_what_is_not_acked", "client_waits_half_a_second", "client_gives_up"),
    *("client_gives_up_in_the_middle", "client_works_with_the_reference"),
)


class Schedule:
    """Seeded faults for one client's transfer, which follow its progress and not the clock.

    The start message or its ack is late, and the ack to its retry is lost. One piece meets three
    losses in a row. Another is late, and so is the ack to its retry. What is late arrives while a
    later piece is lost, as if it were that piece's ack. In the end the last ack is lost.

    No message needs more than five sends, even from a client that repeats it at each stale ack.
    """

    def __init__(self, scene: Scene, lane: str, size: int) -> None:
        self._lane, self._left = lane, size
        dice = scene.random
        lossy, late, self._overtaking = sorted(dice.sample(range(1, _PIECES - 1), 3))
        self._plan = {
            0: [dice.choice(["hold message", "hold message", "hold ack"]), "lose ack"],
            lossy: dice.sample(["lose message", "lose ack", "lose ack"], 3),
            late: ["hold message", "hold ack"],
            self._overtaking: ["lose message"],
        }
        self._due = self._plan[0]  # the faults that the message in flight has yet to meet
        self._fates: dict[Datagram, str] = {}
        self._lock = threading.RLock()
        self.pieces: dict[int, bytes] = {}  # that the client has sent, by seqno
        network = scene.network
        self._held: Fault = network.hold(
            lambda datagram: self._fate(datagram) == "hold",
            f"late datagrams to and from the {lane}",
        )
        network.lose(
            lambda datagram: self._fate(datagram) == "lose",
            f"lost datagrams to and from the {lane}",
        )

    def _fate(self, datagram: Datagram) -> str:
        with self._lock:
            if datagram not in self._fates and self._lane in (datagram.sender, datagram.receiver):
                self._fates[datagram] = self._decide(datagram)
            return self._fates.get(datagram, "")

    def _decide(self, datagram: Datagram) -> str:
        kind = "message" if datagram.sender == self._lane else "ack"
        data = DATA.fullmatch(datagram.data)
        if data and data[2] and int(data[1]) not in self.pieces:
            self.pieces[int(data[1])] = data[2]
            self._left -= len(data[2])
            self._due = self._plan.get(len(self.pieces), []) if self._left > 0 else ["lose ack"]
            if len(self.pieces) == self._overtaking:
                self._held.lift()
        return self._due.pop(0).split()[0] if self._due and self._due[0].endswith(kind) else ""


def _send_through_faults(server: Server, seqno0s: list[int]) -> None:
    """Let the grader's clients, one for each seqno0, send their files at the same time."""
    scene = server.scene
    sizes = [scene.random.randint(_PIECES * 300, 4000) for _ in seqno0s]
    clients = [RawClient(server, content(scene, n), k) for n, k in zip(sizes, seqno0s, strict=True)]
    for client in clients:
        client.retries = True
        Schedule(scene, client.lane, len(client.data))
    scene.concurrently(*(client.transfer for client in clients))
    for client in clients:
        client.check_saved()


@check(
    points=5,
    requirement="R5",
    milestone=2,
    name="Files arrive whole although datagrams are lost, repeated and late",
    excused_by=_OF_THE_SERVER,
    invariants=[invariants.acknowledged_files_are_whole],
    outcome=invariants.CORRUPT,
)
def files_survive_a_bad_network(scene: Scene) -> None:
    """A file that was acknowledged is saved as it was sent, also when datagrams are lost,
    repeated or late, and several clients send at once.
    """
    with scene.essential():
        server = Server(scene)
        require(scene.known(Habits).acks_a_file, "acks to a whole file", server.program.tail())
    _send_through_faults(server, [0])
    _send_through_faults(server, [0, 0, scene.random.randint(92, 98)])


@check(
    points=3,
    requirement="R13",
    milestone=5,
    name="The client's file arrives whole although datagrams are lost, repeated and late",
    excused_by=_OF_THE_CLIENT,
    invariants=[invariants.no_piece_is_skipped],
    outcome=invariants.INCOMPLETE,
)
def client_survives_a_bad_network(scene: Scene) -> None:
    """The client repeats each message until its own ack comes, so that the whole file arrives
    when datagrams are lost, repeated or late.
    """
    server = RawServer(scene, content(scene, _PIECES * 1024 + scene.random.randrange(1000)))
    Schedule(scene, server.program.lane, server.size)
    messages = server.serve()
    with scene.essential():
        require(messages or server.habits.client_sends_a_file, "data", server.program.tail())
    if server.habits.takes_pictures:  # it may have converted the picture
        server.data = b"".join(message[2] for message in messages).ljust(server.size)
    server.compare(messages)
    server.check_end()


class _Pair:
    """The submission's client, now started, that sends a file to its server through faults."""

    def __init__(self, server: Server, lane: str) -> None:
        self.scene = scene = server.scene
        buf_size = min(scene.known(Habits).buf_size or 1024, MAX_DATAGRAM)
        data = content(scene, _PIECES * buf_size + scene.random.randrange(buf_size))
        self.upload = Upload(server, lane, data)
        self.schedule = Schedule(scene, lane, len(data))
        relay = UdpRelay(scene, server.program, lane, show=show)
        self.client: Program = start_client(scene, relay.port, data, self.upload.name, lane=lane)

    def check(self) -> None:
        """Wait for the client's end, and check the file."""
        programs, history = (self.client, self.upload.program), self.scene.history
        if not wait(lambda: self.client.ends(0), *programs, idle=2 * RETRY_TIME, busy=30):
            raise failure("the client ends after the last ack", "", *programs)
        note_end(self.scene, self.client)
        pieces, habits = self.schedule.pieces, self.upload.habits
        last = max(pieces, default=0) + habits.dialect.data_step
        acks = [ack_number(d.data) for d in history.of(Datagram) if d.receiver == self.client.lane]
        if b"".join(pieces.values()) != self.upload.data or last not in acks:
            seen = f"the client has ended after {len(pieces)} data messages"
            raise failure("the whole file is sent and acknowledged", seen, *programs)
        self.upload.parts = list(pieces.values())
        self.upload.check_saved()


@check(
    points=3,
    requirement="R14",
    milestone=5,
    name="The two programs copy files although datagrams are lost, repeated and late",
    excused_by=(
        *(files_survive_a_bad_network, client_survives_a_bad_network),
        *_OF_THE_SERVER,
        *_OF_THE_CLIENT,
        *("start_is_acked", "data_is_acked", "datagram_of_buf_size", "client_sends_start"),
        *("client_keeps_to_buf_size", "client_sends_any_file", "command_lines"),
    ),
)
def own_programs_survive_a_bad_network(scene: Scene) -> None:
    """Client and server together copy each file intact when datagrams are lost, repeated or
    late.
    """
    habits = scene.known(Habits)
    with scene.essential():
        server = Server(scene)
        is_ready = habits.acks_a_file and (habits.client_sends_a_file or habits.takes_pictures)
        seen = "one of them does not get through a file even without faults"
        require(is_ready, "a server and a client that can copy a file", seen, certain=True)
    # The copy of a fixed file would lie among the server's files, and pass for a saved one.
    require(not habits.own_file, "the client sends the file that it is given", habits.own_file)
    lanes = ["client"] if habits.client_binds else ["client", "client 2"]
    for pair in [_Pair(server, lane) for lane in lanes]:
        pair.check()
