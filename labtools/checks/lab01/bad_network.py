"""The submission's two programs together: by themselves, and with a bad network between them."""

from collections import Counter

from labtools.author import (
    Failed,
    Scene,
    UdpPeer,
    Unsafe,
    check,
    failure,
    relying_on,
    scenario_of,
    setting_up,
    wait,
)
from labtools.checks.habits import forget
from labtools.checks.lab01 import peers, protocol
from labtools.checks.lab01.disk import Target
from labtools.checks.lab01.protocol import ALL, DATA, RETRY_TIME, Habits, show

NO_COPY = "a client and a server that cannot copy a file"
LOST = "it is lost"
ACK_LOST = "its ack is lost"
LATE = "it is lost, and old datagrams arrive"
_MOST_SENDS = 9  # of one message; some clients retry for ever
_MOST_MESSAGES = 5000  # some clients never find the end of the file
_LONGEST = 16_000  # bytes in a piece, so that a buf_size beyond UDP's limit stops no small file


@check(
    points=3,
    requirement="R14",
    milestone=5,
    name="The two programs copy files although datagrams are lost, repeated and late",
    outcome=NO_COPY,
)
def own_programs_survive_a_bad_network(scene: Scene) -> None:
    """Client and server together copy a file intact when datagrams are lost, repeated or late."""

    def if_in_the_task(fate: str, *checks: str) -> str:
        """Return this fate, or a plain loss if the task lacks the rule of one of these checks."""
        return LOST if peers.lacks(scene, *checks) else fate

    pair = Pair(scene, pieces=9.5)
    start = if_in_the_task(ACK_LOST, "duplicate_start_is_acked")
    late = if_in_the_task(
        LATE, "late_duplicates_change_nothing", "client_takes_the_awaited_ack_only"
    )
    again = if_in_the_task(ACK_LOST, "duplicate_data_is_acked_once_saved")
    if not pair.copies_through({0: [start], 5: [late, again], ALL: [ACK_LOST]}):
        raise pair.wrong("the server saves the client's file", "no file has its bytes")
    with relying_on(scene, "finished_session_is_kept", "client_works_with_the_reference"):
        if not pair.is_answered or pair.client.running:
            raise pair.wrong("the client gets its last ack, and ends", "it does not")


@scenario_of(own_programs_survive_a_bad_network)
def without_any_fault(scene: Scene) -> None:
    """Both programs may work with the fake peers, but not with each other.

    That caps the lab, if it is seen twice.
    """
    if Pair(scene).copies():
        return
    pair = Pair(scene)
    seen = "no file has its bytes"
    if pair.copies_through({}):  # The relay shows the datagrams, but it hides the client's port.
        pair = Pair(scene)
        seen = f"{seen}. Does the client send all from one socket?"
        if pair.copies() or pair.client.running:
            return
    raise pair.wrong("the two programs copy a file when no datagram is lost", seen, NO_COPY)


class Pair:
    """A new server, and a text file for its own client."""

    def __init__(self, scene: Scene, pieces: float = 3.5) -> None:
        self._scene = scene
        habits = scene.known(Habits)
        with setting_up("client_sends_any_file"):
            peers.require_any_file(scene)
        forget(scene)
        self._server = peers.start_server(scene)
        piece = min(habits.buf_size or 1024, _LONGEST)
        data = protocol.content(scene, int(pieces * piece))
        self._file = Target(scene, self._server, protocol.new_name(scene), data)
        self.is_answered = False  # An ack has reached the client since its last datagram.

    def copies(self) -> bool:
        """Let the client send straight to the server; tell whether the file arrives."""
        self._start_client(self._server.port)
        wait(lambda: not self.client.running, self.client, self._server, idle=4)
        return bool(self._file.saved()) if self.client.crashed else self._file.arrives()

    def copies_through(self, plan: dict[int, list[str]]) -> bool:
        """Relay the datagrams, with faults; tell whether the file arrives.

        Args:
            plan: by a message's number, the faults of its first sends. ALL is the last message.
        """
        front = UdpPeer(self._scene, show=show)
        back = UdpPeer(self._scene, self._server, show=show)
        self._start_client(front.port)
        front.program = self.client
        steps = self._scene.tried
        left = len(self._file.data)
        fate = ""
        sends = Counter[bytes]()
        acks = list[bytes]()

        def next_message() -> bytes | None:
            if ack := back.poll(0.001):
                front.post(ack, lost=bool(fate))
                acks.append(ack)
                if " -> " not in steps[-1]:
                    steps[-1] += f" -> `{show(ack)}`"
                self.is_answered |= not fate
            return front.poll(0.001)

        while message := wait(next_message, self.client, idle=RETRY_TIME):
            if not sends[message]:
                if data := DATA.fullmatch(message):
                    left -= len(data[2])
                number = len(sends) if left > 0 else ALL
                fates = iter(plan.get(number, []))
            sends[message] += 1
            if sends[message] > _MOST_SENDS or len(sends) > _MOST_MESSAGES:
                break
            fate = next(fates, "")
            self.is_answered = False
            remark = f" ({fate})" if fate else ""
            steps.append(f"the client sends `{show(message)}`{remark}")
            back.post(message, lost=fate in (LOST, LATE))
            if fate == LATE and acks:
                back.post(list(sends)[1])
                front.post(acks[-1])
        return self._file.arrives()

    def wrong(self, expected: str, seen: str, harm: str = "") -> Failed:
        failed = failure(expected, seen, self.client, self._server)
        is_unfinished = failed.certain
        harm = "" if is_unfinished else harm
        kind = Unsafe if harm else Failed
        return kind(
            expected, failed.seen, certain=is_unfinished, steps=self._scene.tried, harm=harm
        )

    def _start_client(self, port: int) -> None:
        self.client = peers.start_client(self._scene, port, self._file.data, self._file.name)
