"""Turn a run into actions that need no seed, and take away those that its finding does not need.

A second cluster follows the events of the run while its time stands still. Where a server has sent
a request, its twin is timed out until it sends one too. Where a message has arrived, its twin is
delivered. No action pauses a thread, repeats a message or cuts the power, so the second cluster
misses a finding that needs one of these.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, NamedTuple

from labtools.records.batch import CLIENT
from labtools.records.methods import path_of
from labtools.rules.task import APPEND
from labtools.simulation.cluster.calls import Call
from labtools.simulation.judging.findings import Finding
from labtools.simulation.scripting.playing import ScriptedRun
from labtools.simulation.search.delta_debugging import Shrinker
from labtools.simulation.stepping.choices import Choice, kind_of
from labtools.simulation.stepping.flights import Message
from labtools.simulation.stepping.frames import Action
from labtools.simulation.world.network import Packet
from labtools.simulation.world.process import Process

_TIMEOUTS = 3  # until a server sends; a candidate may first give up, or a suspension end
_LONGEST_VALUE = 80  # characters of a client's text that a test spells out


class What(Enum):
    SENDS = auto()  # a request
    ARRIVES = auto()
    IS_LOST = auto()
    DIES = auto()
    RESTARTS = auto()
    FAILS = auto()  # If no message has made it fail, its timer may have.


_ACTIONS = {What.DIES: "kill", What.RESTARTS: "restart", What.FAILS: "time_out"}


@dataclass(eq=False)
class Event:
    what: What
    lane: str  # at which it happens
    call: Call | None = None
    is_reply: bool = False


class RecordedRun(ScriptedRun):
    """`events` has what it has done so far, up to its first finding."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.events: list[Event] = []
        self.is_stuck = False  # Its finding needs time, which no action lets pass.
        self._alive: list[Process] = []

    def record(self, packet: Packet) -> Call | None:
        call = super().record(packet)
        if call and packet.outcome is None:
            self._note(Event(What.SENDS, call.sender, call))
        return call

    def land(self, message: Message) -> None:
        self._note(Event(What.ARRIVES, message.receiver, message.call, message.is_reply))
        super().land(message)

    def lose(self, packet: Packet, call: Call) -> None:
        is_reply = packet.outcome is not None
        self._note(Event(What.IS_LOST, call.sender, call, is_reply))
        super().lose(packet, call)

    def _prepare(self, process: Process, is_restart: bool) -> None:
        super()._prepare(process, is_restart)
        self._alive.append(process)
        if is_restart:
            self._note(Event(What.RESTARTS, process.name))

    def catch_up(self) -> None:
        for process in [process for process in self._alive if process.is_dead]:
            self._alive.remove(process)
            self._note(Event(What.DIES, process.name))
        super().catch_up()

    def _find(self, finding: Finding) -> None:
        self.is_stuck |= finding.is_hang and not self.rule
        self._note(Event(What.FAILS, finding.lane))
        super()._find(finding)

    def _note(self, event: Event) -> None:
        if not self.rule and not (event.call and event.call.is_copy):
            self.events.append(event)


def without_idle_heartbeats(events: Iterable[Event]) -> list[Event]:
    """Leave out each AppendEntries that repeats one, with nothing but others of them between."""
    kept = []
    recent: set[tuple] = set()
    idle = set()
    for event in events:
        call = event.call
        if not call or call.name != APPEND:
            recent.clear()
        elif event.what is What.SENDS:
            course = call.ends(False), str(call.request), str(call.reply), bool(call.returned)
            if course in recent:
                idle.add(call)
            recent.add(course)
        if call not in idle:
            kept.append(event)
    return kept


class Transcript(NamedTuple):
    actions: list[Action]
    events: list[Event]  # that have had an effect
    rule: str  # that the actions break, if any


class Follower:
    """Lets a run that has just started follow the events of another."""

    def __init__(self, run: ScriptedRun) -> None:
        self._run = run
        self._actions: list[Action] = []
        self._twins: dict[Call, Call] = {}  # by the call of the other run
        # By lane: the requests that it has sent during its last action, and that are no twins yet.
        self._fresh: dict[str, list[Message]] = {}

    def follow(self, events: Iterable[Event], has_time: Callable[[], bool]) -> Transcript:
        followed = []
        for event in events:
            if self._run.rule or self._run.scheduler.is_stopped or not has_time():
                break
            if self._imitate(event):
                followed.append(event)
        return Transcript(self._actions, followed, self._run.rule)

    def _imitate(self, event: Event) -> bool:
        """Return whether the event has had an effect."""
        call = event.call
        is_running = event.lane in self._run.running
        if not call:
            if is_running == (event.what is What.RESTARTS):
                return False
            self._do(event.lane, _ACTIONS[event.what], event.lane)
            return True
        if call.sender == CLIENT:
            if event.what is not What.ARRIVES or not is_running:
                return False
            self._do(event.lane, "send", event.lane, path_of(call.method), _short_request(call))
            return True
        if event.what is What.SENDS:
            if is_running:
                self._find_twin(call)
            return is_running
        return self._pass_twin(event, self._twins.get(call))

    def _find_twin(self, call: Call) -> None:
        """Time its sender out until it sends such a request. Even in vain, that changes it."""
        name = kind_of(call, is_reply=False), call.receiver
        for timeouts in range(_TIMEOUTS + 1):
            if timeouts and call.sender in self._run.running:
                self._do(call.sender, "time_out", call.sender)
            fresh = self._fresh.get(call.sender, [])
            for message in fresh:
                if (message.kind, message.receiver) == name:
                    fresh.remove(message)
                    self._twins[call] = message.call
                    return

    def _pass_twin(self, event: Event, twin: Call | None) -> bool:
        messages = self._run.flights.messages.values()
        for message in messages:
            if message.call is twin and message.is_reply == event.is_reply:
                is_lost = event.what is What.IS_LOST
                name = "drop" if is_lost else "deliver"
                self._do("" if is_lost else event.lane, name, Choice.of(message, messages, name))
                return True
        return False

    def _do(self, lane: str, name: str, *arguments: object) -> None:
        """Do an action to which the server in this lane reacts."""
        if self._run.rule:
            return
        earlier = set(self._run.flights.messages.values())
        action = Action(name, arguments)
        self._run.do(action)
        self._actions.append(action)
        new = (message for message in self._run.flights.messages.values() if message not in earlier)
        self._fresh[lane] = [message for message in new if not message.is_reply]


def _short_request(call: Call) -> bytes:
    """Return a client's request without the padding of a large value."""
    request = type(call.requests[0])()
    request.CopyFrom(call.requests[0])
    for field, value in request.ListFields():
        if isinstance(value, str):
            setattr(request, field.name, value[:_LONGEST_VALUE].rstrip("."))
    return request.SerializeToString()


def shortest(
    first: Transcript, follow: Callable[[list[Event]], Transcript], has_time: Callable[[], bool]
) -> Transcript:
    """Return a transcript that breaks the same rule with as few events as can be found in time.

    Args:
        follow: lets a new run follow some events.
    """
    names = {event: str(number) for number, event in enumerate(first.events)}
    by_name = {name: event for event, name in names.items()}

    def sites_of(transcript: Transcript) -> dict[str, str]:
        return {names[event]: _site_of(event) for event in transcript.events}

    best = first
    has_shrunk = True
    while has_shrunk:  # One event may be needed only as long as another is there.
        has_shrunk = False
        shrinker = Shrinker(sites_of(best))
        while has_time() and (kept := shrinker.next_try()) is not None:
            tried = follow([by_name[name] for name in kept])
            if tried.rule == first.rule and len(tried.actions) <= len(best.actions):
                best = tried
                shrinker.accept(sites_of(best))
                has_shrunk = True
    return best


def _site_of(event: Event) -> str:
    """Return what an event has in common with those that are likely to be needless with it."""
    if event.what is What.IS_LOST:
        return "a loss"
    return f"{event.call.name} {event.call.ends(False)}" if event.call else event.lane
