"""How long lab 5's checks wait for a client, and what they take for its answer; in virtual time."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from labtools.author import Call
from labtools.checks.lab05 import terminal

CALLS = "it calls"
REPLY = "the reply comes"
READS = "it reads"


class FakeClient:
    """A client, its relay and the clock. After each typed line it follows a script."""

    def __init__(self, monkeypatch, script, prompt="", shows_reading=False):
        self.now = 0.0
        self.out = f"Welcome\n{prompt}"
        self.running = True
        self.out_stream = Mock(closed=False)
        self.relay = SimpleNamespace(calls=[])
        self._script = script
        self._prompt = prompt
        self._shows_reading = shows_reading
        self._due = []
        monkeypatch.setattr(terminal, "time", SimpleNamespace(monotonic=lambda: self.now))
        monkeypatch.setattr(terminal, "wait", self._wait)
        self._terminal = terminal.Terminal(Mock(start_client=lambda lane: self, allow=float), "")

    def answer(self, *is_right):
        """Give a command; return the exchange and its seconds."""
        began = self.now
        exchange = self._terminal.answer("find key", self.relay, 4, *is_right)
        return exchange, self.now - began

    def type(self, line):
        self._due = [(self.now + delay, event) for delay, event in self._script]

    def awaits_input(self):
        return self._shows_reading and not self._due

    def _wait(self, fact, *programs, timeout, every=0):
        deadline = self.now + timeout
        while self.now < deadline:
            if fact():
                return True
            self.now += 0.01
            while self._due and self._due[0][0] <= self.now:
                self._take(self._due.pop(0)[1])
        return None

    def _take(self, event):
        if event == CALLS:
            self.relay.calls.append(Call(None))
            self.relay.loses_request(self.relay.calls[-1])
        elif event == REPLY:
            self.relay.calls[-1].done = True
        elif event == READS:
            self.out += self._prompt
        else:
            self.out += f"{event}\n"


EVERY_CLIENT = pytest.mark.parametrize(
    "prompt, shows_reading", [("> ", True), ("", True), ("chord$ ", False), ("", False)]
)


@EVERY_CLIENT
def test_a_line_before_the_call_is_not_the_answer(monkeypatch, prompt, shows_reading):
    script = [(0, "Asking"), (1.5, CALLS), (2, "Waiting"), (3, REPLY), (3, "True"), (3, READS)]
    exchange, seconds = FakeClient(monkeypatch, script, prompt, shows_reading).answer()
    assert exchange.before(exchange.calls[0]) == "Asking\n"
    assert "True" in exchange.after(exchange.calls[0])
    assert seconds < 3.3


@EVERY_CLIENT
def test_a_pause_after_the_call_does_not_end_a_judged_answer(monkeypatch, prompt, shows_reading):
    script = [(0, CALLS), (0, REPLY), (0, "Reading the reply"), (3, "True"), (3, READS)]
    client = FakeClient(monkeypatch, script, prompt, shows_reading)
    exchange, _ = client.answer(lambda exchange: "True" in exchange.printed)
    assert "True" in exchange.printed


@EVERY_CLIENT
def test_a_client_without_a_call_is_waited_out_at_most_once(monkeypatch, prompt, shows_reading):
    client = FakeClient(monkeypatch, [(0, "What?"), (0, READS)], prompt, shows_reading)
    _, first = client.answer()
    _, second = client.answer()
    assert first < (0.3 if prompt or shows_reading else 4.1)
    assert second < 0.3
