"""Type a command in the student's client, and wait until the client has answered it.

A client may print at any time: a banner, an echo, a line about its progress. So a pause in its
output does not show that it has answered. Its calls, and its return to the input, do.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass, field

from labtools.author import Call, GrpcRelay, Program, Scene, wait

_START_TIME = 2.0  # s from a banner until the client reads its first command
_QUIET_TIME = 0.2  # s without output or calls, after which an answer is complete
_GRACE_TIME = 1.0  # s for a missing answer, which another thread of the client may still print


@dataclass
class Exchange:
    """What a client has printed and called since a command was typed."""

    printed: str = ""
    calls: list[Call] = field(default_factory=list)
    offsets: dict[Call, int] = field(default_factory=dict)  # how much was printed before each call

    def before(self, call: Call) -> str:
        return self.printed[: self.offsets.get(call, 0)]

    def after(self, call: Call) -> str:
        return self.printed[self.offsets.get(call, 0) :]

    @property
    def is_calling(self) -> bool:
        """Whether a call awaits its reply. A stream may stay open after that."""
        return any(not call.done and not call.returned for call in self.calls)

    @property
    def has_answer(self) -> bool:
        """Whether the client has made a call, and has printed something since."""
        return bool(self.calls) and has_text(self.after(self.calls[0]))


def has_text(printed: str) -> bool:
    """Tell whether there is more than the usual prompt."""
    return bool(printed.strip(" >\n"))


class Terminal:
    """Starts the student's client, and gives it commands."""

    def __init__(self, scene: Scene, lane: str) -> None:
        self._scene = scene
        self.program: Program = scene.start_client(lane=lane)
        self._shows_reading = False  # `awaits_input` works for this client on this system.
        self._without_call: set[str] = set()  # commands that have used up their time without one
        if self.program.out:
            wait(self._has_started, self.program, timeout=_START_TIME)

    def answer(
        self,
        line: str,
        relay: GrpcRelay | None,
        timeout: float,
        is_right: Callable[[Exchange], object] = lambda exchange: True,
    ) -> Exchange:
        """Type a line, and wait for its answer for at most `timeout` seconds.

        Args:
            relay: which the client's calls pass, if they reach anything.
            is_right: for a check that judges the output. The wait goes on while that is wrong,
                unless the client is ready for its next command.
        """
        program = self.program
        begin = len(program.out)
        first_call = len(relay.calls) if relay else 0
        prompt = self._last_line()
        command = line.partition(" ")[0]
        exchange = Exchange()
        changed_at = time.monotonic()

        def note_request(call: Call) -> bool:
            program.out_stream.catch_up()
            exchange.offsets[call] = len(program.out) - begin
            return False

        def is_over() -> bool:
            nonlocal changed_at
            # These come first, so that the output below has all that was printed before them.
            has_ended = program.out_stream.closed
            is_reading = self._is_reading()
            printed = program.out[begin:]
            calls = relay.calls[first_call:] if relay else []
            if exchange.is_calling or printed != exchange.printed or calls != exchange.calls:
                changed_at = time.monotonic()
            exchange.printed = printed
            exchange.calls = calls
            if has_ended or exchange.is_calling:
                return has_ended
            quiet_time = time.monotonic() - changed_at
            is_wanted = is_right(exchange)
            is_answered = is_wanted and exchange.has_answer
            if self._shows_reading:
                is_ready = is_reading
            else:
                has_prompt = bool(prompt) and self._last_line() == prompt
                is_ready = has_text(printed) and (has_prompt or command in self._without_call)
            if is_answered:
                return is_reading or (quiet_time > _QUIET_TIME and not self._shows_reading)
            return is_ready and quiet_time > (_QUIET_TIME if is_wanted else _GRACE_TIME)

        if relay:
            relay.loses_request = note_request  # It loses none, but runs before a call goes on.
        self._scene.note_step(f"type in the client: {line}")
        program.type(line)
        is_in_time = wait(is_over, timeout=self._scene.allow(timeout), every=0.005)
        if relay:
            relay.loses_request = lambda call: False
            if not is_in_time and not exchange.calls:
                self._without_call.add(command)
        return exchange

    def _has_started(self) -> bool:
        return self._is_reading() or bool(self._last_line()) or not self.program.running

    def _is_reading(self) -> bool:
        is_reading = self.program.awaits_input()
        self._shows_reading |= is_reading
        return is_reading

    def _last_line(self) -> str:
        """Return the output after the last newline, which between commands is the prompt."""
        return self.program.out.rpartition("\n")[2]
