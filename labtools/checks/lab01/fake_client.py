"""The steps that a check takes with the submission's server, as its clients.

The messages of a file count from START, which is 0, whatever its seqno0.
"""

import contextlib
import math
import time
from collections.abc import Callable, Iterable
from typing import Any, NoReturn

from labtools.author import (
    GRADER,
    Failed,
    NotReached,
    Scene,
    Spoiled,
    UdpPeer,
    Unsafe,
    each_row,
    require,
    wait,
)
from labtools.checks.habits import forget
from labtools.checks.lab01 import peers, protocol
from labtools.checks.lab01.disk import Target
from labtools.checks.lab01.protocol import ABANDON_AFTER, ACK, KEEP_FINISHED, Habits, show

# The messages of an ordinary file.
START = 0
FIRST = 1
MIDDLE = 3
LAST = 5

_TIMEOUT = 0.15  # s for an ack before a retry; one that is merely slow costs only a duplicate
_BUSY_GAP = 0.05  # s between the messages of a busy client, so that a timeout of 0.1 s never ends
_MOST_DELAY = 0.4  # s of one such message; with more, even a timeout of 0.5 s may end


class Server:
    """The submission's server.

    Args:
        is_basic: judge the check even if the server works only with its own client.
    """

    def __init__(self, scene: Scene, is_basic: bool = False) -> None:
        self.scene = scene
        self.habits = scene.known(Habits)
        self.clients = 0
        if not (is_basic or self.habits.saved_as):
            peers.leave_to_teacher_if_incompatible(scene)
        self.program = peers.start_server(scene)

    def restart(self) -> None:
        """Go on with an unused server, unless the student runs it in a debugger."""
        if self.clients and not self.scene.is_attached:
            forget(self.scene)
            self.program = peers.start_server(self.scene)
            self.clients = 0

    def each(
        self, rows: Iterable[Any], scenario: Callable[[Any], object], most_failures: int = 3
    ) -> None:
        """Run a scenario for each row. To save time they share the server, until one fails."""
        has_passed = False

        def take(row: Any) -> None:
            nonlocal has_passed
            if has_passed and not self.scene.is_attached:
                # An earlier file may be the cause, so only a failure on a new server counts.
                with contextlib.suppress(Failed):
                    scenario(row)
                    return
            self.restart()
            has_passed = False
            scenario(row)
            has_passed = True

        each_row(self.scene, rows, take, most_failures if self.habits.saved_as else 1)

    def pause(self, seconds: float, is_busy: bool = False) -> None:
        """Let time pass, in which the server must not end."""
        if not seconds:
            return
        senders = "only another" if is_busy else "no"
        step = f"{senders} client sends for {seconds:g} s"
        self.scene.tried.append(step)
        self.scene.trace.fault(self.program.lane, step)
        if is_busy:
            self._keep_busy(seconds)
        self._expect_running(0 if is_busy else seconds)

    def _keep_busy(self, seconds: float) -> None:
        """Send another file so steadily that the server's socket never times out."""
        other = FakeClient(self, size=30_000)
        gap = _BUSY_GAP + self.habits.ack_time
        for message in other.messages[: math.ceil(seconds / gap)]:
            due = time.monotonic() + gap
            other.udp.post(message)
            if self.program.ends(gap):
                return
            delay = time.monotonic() - due
            if delay > _MOST_DELAY:
                raise NotReached("the grader was held up, and did not keep the server busy")
            if delay > _BUSY_GAP:
                self.scene.is_in_doubt = True

    def pause_until_expiry(self, lifetime: float, is_busy: bool = False) -> None:
        """Pause until a session with this lifetime must be gone."""
        has_sessions = self.habits.saved_as or self.habits.only_saving_fails
        require(has_sessions, "a server that takes data", "it saves no file", certain=True)
        self.pause(lifetime + protocol.SWEEP_TIME, is_busy)
        # Some servers remove old sessions only after a message, and some have room for only one.
        if not (is_busy or self.habits.has_one_session):
            peers.has_caught_up(self.scene, self.program, idle=0.5)
            self._expect_running(0.1)

    def _expect_running(self, seconds: float) -> None:
        if self.program.ends(seconds):
            raise self.wrong("the server runs until it is stopped", "it has ended")

    def wrong(self, expected: str, seen: str, certain: bool = True, harm: str = "") -> Failed:
        return peers.wrong(self.program, expected, seen, certain, harm)


class FakeClient:
    """Sends one file: by default, letters in five pieces, under a new name, from a new address.

    Args:
        fills: its messages are as long as buf_size.
        queues: it retries its start message, since a server without R6 may still be busy.
    """

    def __init__(
        self,
        server: Server,
        data: bytes | None = None,
        *,
        size: int | None = None,
        name: str = "",
        seqno0: int = 0,
        fills: bool = False,
        queues: bool = False,
        udp: UdpPeer | None = None,
    ) -> None:
        scene = server.scene
        self._server = server
        self._habits = server.habits
        server.clients += 1
        if data is None:
            if size is None:
                size = LAST * self._habits.piece - 4
            data = protocol.content(scene, size)
        lane = f"{GRADER} as client {server.clients}"
        self.udp: UdpPeer = udp or UdpPeer(scene, server.program, lane, show=show)
        self.file = Target(scene, server.program, name or protocol.new_name(scene), data)
        self._scene = scene
        self._program = server.program
        self._seqno0 = seqno0
        self._fills = fills
        self._queues = queues
        self.cut(self._habits.buf_size)
        self.reply = b""  # the last one to the latest message
        self._asked = -1  # the highest message that a reply to it asks for
        self.awaited = START  # the message that a correct server expects next
        # How many messages get their acks if no duplicate is sent, as the gate or a check has seen.
        self.proven = len(self.messages) if self._habits.acks_a_file else 0
        self._acked_send_time = time.monotonic()  # when the last message with an ack was sent
        self._has_repeated = False
        self._has_failed = False

    def cut(self, buf_size: int) -> None:
        """Cut the file into messages."""
        join = self._habits.dialect.join
        data = self.file.data
        done = 0
        self.messages = [join("s", self._seqno0, self.file.name, len(data))]
        while done < len(data):
            header = join("d", self._seqno0 + len(self.messages), "")
            room = min(buf_size, protocol.MAX_DATAGRAM) - len(header)
            room = room if self._fills and room > 0 else self._habits.piece
            self.messages.append(header + data[done : done + room])
            done += room

    def send(self, number: int) -> None:
        """Send the awaited message or a duplicate, which must get its ack."""
        report = self._begin(number, " again" if number < self.awaited else "")
        self._exchange(number, report)

    def send_up_to(self, last: int) -> None:
        """Send the next messages, each after the ack to the one before."""
        first = self.awaited
        while self.awaited <= min(last, len(self.messages) - 1):
            number = self.awaited
            if number <= first + LAST:
                self.send(number)
            else:  # A long run is one step of the report.
                self._exchange(number, self._report_run)

    def send_the_rest(self) -> None:
        self.send_up_to(protocol.ALL)

    def finish(self) -> None:
        """Send the rest, and compare the file. A server that never saves is judged by its acks."""
        self.send_the_rest()
        if self._habits.only_saving_fails:
            self._scene.remark(
                "No file is saved as it was sent, so some checks judge only the acks."
            )
        else:
            self.file.expect_saved()

    def offer(self, number: int, seconds: float = 0.1) -> int:
        """Send a message that needs no ack; return the message that an ack asks for, or -1."""
        report = self._begin(number)
        self._post(number, seconds + min(4 * self._habits.ack_time, 0.4))
        report(number)
        if not self._program.running:
            raise self._server.wrong(f"the server survives {self._shown(number)}", self._answer())
        return self._asked

    def send_early(self, number: int) -> None:
        """Send a later message than the awaited one. It may get the last ack again, or none."""
        self.offer(number)
        self._expect_no_skip(number)

    def send_without_a_session(self, number: int, seconds: float = 0.1) -> None:
        """Send data that must get no ack."""
        if self.offer(number, seconds) >= 0:
            expected = f"no ack to {self._shown(number)}, as this client has no session now"
            raise self._server.wrong(expected, self._answer(), certain=not self.awaited)

    def silence(self) -> float:
        """Return the seconds since the last message that `send` has got an ack for."""
        return time.monotonic() - self._acked_send_time

    def _exchange(self, number: int, report: Callable[[int], None]) -> None:
        self._has_repeated |= number < self.awaited
        is_finished = self.awaited == len(self.messages)
        sent_at = time.monotonic()
        expires = self._acked_send_time + (KEEP_FINISHED if is_finished else ABANDON_AFTER)
        queues = self._queues and not self.awaited
        timeout = 0.5 if queues else min(_TIMEOUT + 4 * self._habits.ack_time, 0.5)
        first = None if self._scene.is_attached else timeout  # A breakpoint must cause no retry.
        # The loopback loses nothing, so other retries only prove a stall after a duplicate.
        retries = protocol.RETRIES if self._has_repeated or queues else 0
        timeouts = [first] + [timeout] * retries
        is_stalled = False
        if not any(self._post(number, seconds) for seconds in timeouts):
            is_stalled = self._has_repeated and self._is_ignored(expires)
            wait(lambda: self.is_acked(number), self._program)
        report(number)
        if self._asked <= number:
            if self.awaited and sent_at > expires:
                seen = "the session has timed out" if self._scene.is_attached else "it was held up"
                raise Spoiled("the grader sends within the session's time", seen)
            # A client can do without the ack to a late duplicate, but not without any other.
            is_needed = number >= self.awaited - 1 or not self._program.running
            is_the_cause = number < max(self.awaited, self.proven)
            if is_stalled and is_needed and is_the_cause and not is_finished:
                self._fail_for_missing_ack(number, True, protocol.STALLED)
            self._fail_for_missing_ack(number, is_stalled or self._is_ignored(expires))
        if self._fills and not self.awaited:
            self.cut(protocol.buf_size_in(self.reply))
        self.awaited = max(self.awaited, number + 1)
        self._acked_send_time = sent_at
        self._expect_no_skip(number)

    def _is_ignored(self, expires: float) -> bool:
        """Tell whether the server has read the message, and has left it without its ack.

        Silence does not prove that. An answer to a later client before the session expires does.
        """
        is_alive = time.monotonic() < expires and peers.has_caught_up(self._scene, self._program)
        return is_alive and time.monotonic() < expires

    def _fail_for_missing_ack(self, number: int, certain: bool, harm: str = "") -> NoReturn:
        expected = f"an ack with next_seqno {self._seqno0 + number + 1} to {self._shown(number)}"
        seen = self._answer()
        if harm:
            seen += "; 5 retries get no such ack either"
        failed = self._server.wrong(expected, seen, certain or not self._habits.acks_a_file, harm)
        failed.notes.has_a_reply = bool(self.reply)
        if number:  # It may have taken the file for complete, and saved it.
            self.file.expect_no_damage(is_due=False)
        raise failed

    def _expect_no_skip(self, number: int) -> None:
        if self._asked > self.awaited and not self._has_failed:
            expected = f"next_seqno {self._seqno0 + self.awaited} at most"
            failed = self._server.wrong(f"{expected} for {self._shown(number)}", self._answer())
            self._has_failed = True
            try:
                self.finish()  # The rest of the transfer shows whether this does harm.
            except Failed as later:
                if isinstance(later, Unsafe):
                    failed = later
            raise failed

    def _post(self, number: int, timeout: float | None) -> bool:
        wait(lambda: not self.udp.poll(0), timeout=0.1)  # A server may send each ack twice.
        self.reply = b""
        self._asked = -1
        self.udp.post(self.messages[number])
        return bool(wait(lambda: self.is_acked(number), self._program, timeout=timeout))

    def is_acked(self, number: int) -> bool:
        """Read a reply. An older ack is always allowed, and a duplicate may get the latest."""
        self.reply = self.udp.poll(0.005) or self.reply
        if ack := ACK.fullmatch(self.reply):
            asked = int(ack[1]) - self._seqno0
            if not self._is_the_tasks_ack(number, asked):
                step = self._habits.dialect.step(is_start=bool(ack[2]) or not number)
                asked += 1 - step
            self._asked = max(self._asked, 0, asked)
        return self._asked > number

    def _is_the_tasks_ack(self, number: int, asked: int) -> bool:
        """Tell whether a right server may ask for this message, whatever the gate has seen."""
        if number > self.awaited:
            return asked == self.awaited
        return number < asked <= max(self.awaited, number + 1)

    def _begin(self, number: int, how: str = "") -> Callable[[int], None]:
        sender = self.udp.lane.removeprefix(f"{GRADER} as ")
        step = f"{sender} sends {self._shown(number)}{how}"
        reword = self._scene.steps.begin(step)
        if number not in (START, self.awaited):
            self.file.out_of_order_step = self.file.out_of_order_step or len(self._scene.tried)
        return lambda _: reword(f"{step} -> {self._answer()}")

    def _report_run(self, number: int) -> None:
        self._scene.tried[-1] = f"and so on, up to {self._shown(number)} -> {self._answer()}"

    def _shown(self, number: int) -> str:
        return f"`{show(self.messages[number])}`"

    def _answer(self) -> str:
        return peers.answer(self._program, self.reply)
