"""Lab 1: take the steps of a walk with the submission's server, as its clients."""

import math
import re
import time

from labtools.author import GRADER, Failed, Program, Scene, UdpPeer, wait
from labtools.grading.checks.lab01.peers import Target, has_caught_up, has_raised, start_server
from labtools.grading.checks.lab01.protocol import ACK, RETRIES, Habits, content, show
from labtools.grading.checks.lab01.receiver_model import File, Look, Pause, Seen, Send

_TIMEOUT = 0.15  # s for an ack before a retry; one that is merely slow costs only a duplicate


class _Client:
    """Sends one file. It retries only after a duplicate, since the loopback loses nothing."""

    def __init__(
        self, scene: Scene, server: Program, file: File, udp: UdpPeer | None = None
    ) -> None:
        self._scene, self._server, self._file = scene, server, file
        self.udp: UdpPeer = udp or UdpPeer(
            scene, server, f"{GRADER} as client {file.client}", show=show
        )
        self.target, self.messages = Target(scene, server, file.name, file.data), file.messages(0)
        self.delivered, self._retries, self._since = -1, False, time.monotonic()

    def exchange(self, number: int, listens: float) -> Seen:
        """Send a message; return what comes until its ack, or until that will not come."""
        habits, begun = self._scene.known(Habits), time.monotonic()
        seen = Seen(number, self.messages[number], sent_after=begun - self._since)

        def is_acked() -> bool:
            nonlocal seen
            reply = self.udp.poll(0.005) or b""
            if ack := ACK.fullmatch(reply):
                step = habits.dialect.step(is_start=bool(ack[2]) or not number)
                asks = max(seen.asks, int(ack[1]) - step + 1 - self._file.seqno0)
                seen = seen._replace(asks=asks, buf_size=int(ack[2] or seen.buf_size))
            seen = seen._replace(reply=reply or seen.reply)
            return seen.asks > number

        wait(lambda: not self.udp.poll(0), timeout=0.1)  # A server may send each ack twice.
        self._retries |= number <= self.delivered
        timeout = min((listens or _TIMEOUT) + 4 * habits.ack_time, 0.5)
        for _ in range(1 + RETRIES if self._retries and not listens else 1):
            self.udp.post(seen.message)
            if wait(is_acked, self._server, timeout=timeout):
                break
        else:
            # Silence proves no stall, but the answer to a later message does.
            if self._retries and not listens and has_caught_up(self._scene, self._server):
                seen = seen._replace(passed_after=time.monotonic() - self._since)
            if listens or not wait(is_acked, self._server):
                return seen
        if not number and self.delivered < 0:
            self.messages = self._file.messages(seen.buf_size)
        self._since, self.delivered = begun, max(self.delivered, number)
        return seen


class ReceiverDriver:
    """Takes the steps of the server's model."""

    def __init__(self, scene: Scene) -> None:
        self._scene = scene
        self.clients: dict[File, _Client] = {}
        self.crashes: dict[str, Failed] = {}  # by the line of the source that has raised

    def start(self, state: object = None) -> None:
        for client in self.clients.values():  # A replay must not find the files of the last run.
            for path in {*client.target.namesakes(), *client.target.saved()}:
                path.unlink(missing_ok=True)
        self.clients, self.server = {}, start_server(self._scene)

    def take(self, step: Send | Look | Pause) -> Seen:
        known = len(self.server.err)
        seen = self._take(step)
        errors = self.server.err if has_raised(self.server, known) else ""
        places = re.findall(r'[^/\\"]+", line \d+', errors)
        if places and seen.has_ended:
            expected = "the server goes on after several files"
            self.crashes[places[-1]] = Failed(expected, self.server.tail(), certain=True)
        return seen

    def _take(self, step: Send | Look | Pause) -> Seen:
        if isinstance(step, Pause):
            self._pause(step)
            return Seen(has_ended=not self.server.running)
        if step.file not in self.clients:
            udp = self.clients[step.file.follows].udp if step.file.follows else None
            self.clients[step.file] = _Client(self._scene, self.server, step.file, udp)
        client, seen = self.clients[step.file], Seen()
        if isinstance(step, Look):
            return Seen(disk=client.target.look(client.delivered == len(client.messages) - 1))
        for number in range(step.first, min(step.last + 1, len(client.messages))):
            if (seen := client.exchange(number, step.listens)).asks != number + 1:
                break
        return seen._replace(has_ended=not self.server.running)

    def _pause(self, step: Pause) -> None:
        scene, server, habits = self._scene, self.server, self._scene.known(Habits)
        if step.is_busy:
            file = File("other.txt", content(scene, 30_000), client=2, dialect=habits.dialect)
            other = _Client(scene, server, file)
            for message in other.messages[: math.ceil(step.seconds / 0.2)]:
                other.udp.post(message)
                server.ends(0.2)
            return
        scene.trace.fault(server.lane, f"no message for {step.seconds:g} s")
        # Some servers remove old sessions only after a message, and some have room for only one.
        if not server.ends(step.seconds) and step.wakes and not habits.has_one_session:
            has_caught_up(scene, server, idle=0.5)
