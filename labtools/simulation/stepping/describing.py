"""Describe the step that a run has just made, and the state after it, as a frame."""

from labtools.rules.messages import items, stated_result
from labtools.rules.task import APPEND
from labtools.simulation.stepping.controls import Controls
from labtools.simulation.stepping.flights import Flights, Message
from labtools.simulation.stepping.frames import ChangeView, Frame, MessageView, Move
from labtools.simulation.stepping.run import SteppedRun
from labtools.simulation.stepping.story import fields_text, message_text
from labtools.simulation.world.process import Process
from labtools.watching.views import ServerView


class Framer:
    """Each frame tells what has changed since the one before it."""

    def __init__(self, run: SteppedRun, controls: Controls) -> None:
        self._run = run
        self._controls = controls
        self._last: Frame | None = None
        self._was_blocked = False
        self._turns: dict[Process, int] = {}  # of each, when its variables were last read

    def frame(self, move: Move | None = None) -> Frame:
        run = self._run
        if run.own_error:
            raise run.own_error
        lanes = run.cluster.lanes
        states = {lane: self._state_of(lane) for lane in lanes}
        servers = {lane: run.states.view_with_timer(lane) for lane in lanes}
        changes = self._changes()
        new_roles = self._new_roles(servers, states)
        has_news = bool(move or new_roles or run.world.refusal) or not run.story.is_idle

        logs = run.states.logs()
        if self._last and logs == self._last.logs:
            logs = self._last.logs
        else:
            has_news = True

        blocked = run.blocked()
        has_news |= bool(blocked) and not self._was_blocked
        self._was_blocked = bool(blocked)

        refusal = run.world.refusal.removesuffix(".")
        timeouts = [] if move else self._timeouts(servers)
        story = timeouts + run.story.sentences() + new_roles
        self._last = Frame(
            began=run.story.events[0].time if run.story.events else run.scheduler.now,
            position=run.position,
            move=move,
            is_idle=not has_news,
            story=story or self._fallback_story(),
            rows=run.story.rows(),
            changes=changes,
            states=states,
            servers=servers,
            is_read=run.states.is_read,
            logs=logs,
            indexes=run.states.indexes(servers),
            variables={
                lane: run.states.variables[lane].texts if states[lane] == "runs" else {}
                for lane in lanes
            },
            messages=messages_of(run.flights),
            faults=run.fault_texts(),
            link_faults=run.link_faults(),
            reply=self._controls.reply,
            notes=run.notes(blocked),
            findings=run.verdicts.by_rule,
            failed=run.verdicts.first_time,
            end=f"The simulation cannot go on: {refusal}." if refusal else "",
        )
        return self._last

    def _state_of(self, lane: str) -> str:
        if not (process := self._run.cluster.servers.get(lane)):
            return "not started"
        return "ended" if process.is_dead else "runs"

    def _fallback_story(self) -> list[str]:
        if not self._last:
            return ["nothing has started yet"]
        return [f"{lane} prints" for lane in self._run.story.printers()] or ["time passes"]

    def _new_roles(self, servers: dict[str, ServerView], states: dict[str, str]) -> list[str]:
        sentences = []
        verb = "is now" if self._run.states.is_read else "now acts as"
        earlier = self._last.servers if self._last else {}
        for lane, before in earlier.items():
            server = servers[lane]
            is_new = (server.role, server.term) != (before.role, before.term)
            if is_new and server.role and states[lane] == "runs":
                article = "the" if server.role == "leader" else "a"
                sentences.append(f"{lane} {verb} {article} {server.role} in term {server.term}")
        return sentences

    def _timeouts(self, servers: dict[str, ServerView]) -> list[str]:
        """Name the timers that have run out by themselves, which no event of a step shows."""
        earlier = self._last.servers if self._last else {}
        return [
            f"the timer of {lane} runs out"
            for lane, before in earlier.items()
            if _has_timed_out(before, servers[lane], self._run.scheduler.now)
        ]

    def _changes(self) -> list[ChangeView]:
        views = []
        for lane, variables in self._run.states.variables.items():
            process = self._run.cluster.servers[lane]
            if process.is_dead or self._turns.get(process) == process.turns:
                continue
            self._turns[process] = process.turns
            is_starting = not variables.texts
            for name, old, new, statement in variables.update():
                place = f"{statement.file}:{statement.line}" if statement else ""
                code = process.program.text(statement) if statement else ""
                if not is_starting:
                    views.append(ChangeView(lane, name, old, new, place, code))
        return views


def messages_of(flights: Flights) -> list[MessageView]:
    return [_view_of(message, flights.is_cut(message)) for message in flights.messages.values()]


def _view_of(message: Message, is_cut: bool) -> MessageView:
    call = message.call
    return MessageView(
        message.number,
        message.kind,
        message.sender,
        message.receiver,
        message_text(call, message.is_reply),
        fields_text(call, message.is_reply),
        result=stated_result(call.reply) if message.is_reply else None,
        has_entries=message.kind == APPEND and bool(items(call.requests[0], only_lists=True)),
        sent=message.sent,
        due=None if message.is_held else message.due,
        is_held=message.is_held,
        is_cut=is_cut,
    )


def _has_timed_out(before: ServerView, after: ServerView, now: float) -> bool:
    if before.times_out is None or before.times_out > now:
        return False
    if after.term > before.term:
        return after.role == "candidate"
    return (before.role, after.role) == ("candidate", "follower")
