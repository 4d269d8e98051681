"""Lab 1: states, and steps with their answers, in the words of a report."""

from typing import Any

from labtools.author import Wording
from labtools.grading.checks.lab01 import receiver_model as receiver
from labtools.grading.checks.lab01 import sender_model as sender
from labtools.grading.checks.lab01.protocol import show


class ReceiverWording(Wording):
    def describe(self, state: receiver.State) -> str:
        begun = [(file, it) for file, it in state.sessions.items() if not it.is_finished]
        said = (f"number {file.seqno0 + it.awaited} of {file.name}" for file, it in begun)
        return f"the server awaits {' and '.join(said) or 'no data'}"

    def line(self, step: Any, seen: receiver.Seen) -> str:
        if isinstance(step, receiver.Pause):
            who = "only another client sends" if step.is_busy else "no client sends"
            return f"{who} for {step.seconds:g} s"
        if isinstance(step, receiver.Look):
            found = "no such file" if seen.disk.found is None else "it has other bytes"
            return f"look for {step.file.name} -> {', '.join(seen.disk.names) or found}"
        run = f"the data from number {step.file.seqno0 + step.first} up to "
        sent = f"{run if seen.number > step.first else ''}`{show(seen.message)}`"
        return f"client {step.file.client} sends {sent} -> {receiver.answer(seen)}"


class SenderWording(Wording):
    def describe(self, state: sender.State) -> str:
        has = f"has `{show(state.in_flight)}` in flight" if state.in_flight else "has just started"
        return f"the client {has}; its file has {len(state.data)} bytes"

    def line(self, step: sender.Step, seen: sender.Seen) -> str:
        return f"{step.kind.format(show(seen.ack))} -> {sender.answer(seen)}"
