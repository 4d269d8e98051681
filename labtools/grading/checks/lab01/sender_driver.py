"""Lab 1: take the steps of a walk with the submission's client, as its server."""

import socket
import time

from labtools.author import GRADER, HOST, Scene, UdpPeer, failure
from labtools.grading.checks.lab01 import protocol
from labtools.grading.checks.lab01 import sender_model as model
from labtools.grading.checks.lab01.peers import next_datagram, start_client
from labtools.grading.checks.lab01.protocol import DATA, START, Dialect, Habits, content, show
from labtools.grading.checks.lab01.sender_model import Seen, State, Step

_HOLD_TIME = 0.12  # s; far less than the client's timeout
_NOISE_GAP = 0.2  # s between old acks, which is less than the timeout too
_MOST_IN_VAIN = 200  # datagrams that bring nothing new; some clients retry for ever


def first_state(scene: Scene, data: bytes | None = None, buf_size: int = model.BUF_SIZE) -> State:
    """Return the state of a client that is given this data, or else a dozen pieces of text."""
    habits, name = scene.known(Habits), protocol.new_name(scene)
    if habits.takes_pictures:
        data = protocol.PICTURE_HEADER + content(scene, protocol.PICTURE_SIZE)
    data = content(scene, scene.random.randint(11_500, 13_000)) if data is None else data
    return State("" if habits.own_file else name, data, buf_size, habits.takes_pictures)


class SenderDriver:
    """Takes the steps of the client's model. `taken` has its messages without the retries."""

    def __init__(self, scene: Scene, host: str = HOST) -> None:
        self._scene, self._host, self._steps = scene, host, scene.known(Habits).client_steps
        self.taken, self._sent = list[bytes](), b""

    def start(self, state: State) -> None:
        scene, host, port = self._scene, self._host, self._scene.new_port(socket.SOCK_DGRAM)
        self._udp = UdpPeer(scene, lane=f"{GRADER} as server", host=host, port=port, show=show)
        self.program = start_client(scene, port, state.data, state.name or "copy.txt", host)
        self._udp.program, self._state, self.taken = self.program, state, []

    def take(self, step: Step) -> Seen:
        self._got, self._waits = list[bytes](), list[float]()
        if step.kind == model.BEGIN:
            self.taken = list(filter(START.fullmatch, [self._next(idle=3)]))
        elif self.taken:
            steps = {model.ACK: self._follow, model.FINISH: self._finish, model.LOSE: self._lose}
            steps |= {model.INSIST: self._insist, model.NOISE: self._noise}
            steps.get(step.kind, self._hold)(step.number)
        has_ended = not self.program.running
        is_hopeless = has_ended and failure("", "", self.program).certain
        return Seen(tuple(self._got), tuple(self._waits), has_ended, is_hopeless, self._sent)

    def _next(self, idle: float = 2.0) -> bytes:
        begun, message = time.monotonic(), next_datagram(self._udp, self.program, idle)
        self._got += [message] if message else []
        self._waits.append(time.monotonic() - begun)
        return message

    def _ack(self, back: int = 0, lost: bool = False) -> None:
        """Acknowledge the message in flight, or an earlier one."""
        message = self.taken[max(len(self.taken) - 1 - back, 0)]
        dialect = Dialect(" | " if b" | " in self.taken[0] else "|", *self._steps)
        more = [self._state.buf_size] if message is self.taken[0] else []
        number = int(message.split(b"|")[1]) + dialect.step(is_start=bool(more))
        self._sent = dialect.join("a", number, *more)
        self._udp.post(self._sent, lost)

    def _follow(self, count: int) -> None:
        pieces = (data[2] for each in self.taken if (data := DATA.fullmatch(each)))
        left = model.size_of(self._state, self.taken[0]) - sum(len(it) or 1 for it in pieces)
        while count and left > 0:
            self._ack()
            crossing = len(self._got) + 1  # Retries that have crossed the ack are no mistake.
            while (message := self._next()) == self.taken[-1] and len(self._got) < crossing + 5:
                pass
            del self._got[crossing - 1 : -1 if message else None]
            if message == self.taken[-1] or not (data := DATA.fullmatch(message)):
                return
            self.taken.append(message)
            count, left = count - 1, left - (len(data[2]) or 1)

    def _finish(self, _: int) -> None:
        self._ack()
        while len(self._got) < 12 and (message := self._next(idle=3)):
            self.taken += filter(DATA.fullmatch, [message])
            self._ack()

    def _hold(self, back: int) -> None:
        if back:
            self._scene.trace.fault(self._udp.lane, "a delayed ack arrives")
            self._ack(back)
        self._got = list(filter(None, self._udp.listen(_HOLD_TIME)))

    def _lose(self, count: int) -> None:
        for _ in range(min(count, max(model.SENDS))):
            self._ack(lost=True)
            if self._next(protocol.RETRY_TIME) != self.taken[-1]:
                return

    def _noise(self, count: int) -> None:
        while len(self._waits) < count and not self._got:
            self._ack(1)
            self._got = list(filter(None, self._udp.listen(_NOISE_GAP)))
            self._waits.append(_NOISE_GAP)

    def _insist(self, _: int) -> None:
        while len(self.taken) > 1 and len(self._got) < _MOST_IN_VAIN:
            self._ack(1)
            if self._next() in (b"", self.taken[-1]):
                return
