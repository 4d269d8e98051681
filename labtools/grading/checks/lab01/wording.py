"""Lab 1: states, and steps with their answers, in the words of a report."""

from labtools.author import Wording
from labtools.grading.checks.lab01 import receiver_model as receiver
from labtools.grading.checks.lab01 import sender_model as sender
from labtools.grading.checks.lab01.protocol import show


class ReceiverWording(Wording):
    def describe(self, state: receiver.State) -> str:
        said = [
            f"the session of {file.name} "
            + ("is finished" if it.is_finished else f"awaits number {file.seqno0 + it.awaited}")
            for file, it in state.sessions.items()
        ]
        return ", and ".join(said[-3:]) or "the server has no session"

    def line(
        self, step: receiver.Send | receiver.Look | receiver.Pause, seen: receiver.Seen
    ) -> str:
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
        return f"{step.kind.format(step.number)} -> {sender.answer(seen)}"
