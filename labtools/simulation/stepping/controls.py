"""What the user can do to a run, on the page or in a test.

An action takes no time. The server that it concerns runs alone, on its own clock, while all others
stand still. So no other timer runs out, and no other message arrives.
"""

from functools import partial
from pathlib import Path

from labtools.common.words import counted
from labtools.records.batch import CLIENT
from labtools.rules.task import APPEND, VOTE
from labtools.simulation.cluster.calls import brief_reply, values_in_words
from labtools.simulation.stepping import story
from labtools.simulation.stepping.choices import PRE_VOTE, Choice, kind_of
from labtools.simulation.stepping.flights import Message
from labtools.simulation.stepping.frames import Action, Impossible
from labtools.simulation.stepping.run import SteppedRun
from labtools.simulation.stepping.states import SUSPENDED
from labtools.simulation.world.network import Rpc
from labtools.simulation.world.process import Process
from labtools.watching.disturbances import Disturbance, healing
from labtools.watching.request_form import TIMEOUT

_LONGEST_TIMER = 10.0  # s that "Time out" waits; some programs sleep for seconds at their start
_OF_A_TIMER = PRE_VOTE, VOTE, APPEND  # the requests that a server sends by itself
_REPLIES = 3  # that are shown
_MOST_AT_ONCE = 200  # messages that "Deliver all" delivers, as some servers never come to rest


class Controls:
    """An action raises Impossible before it has changed anything, or not at all."""

    def __init__(self, run: SteppedRun) -> None:
        self.requests: list[Rpc] = []  # the user's, in their order
        self._replies: dict[Rpc, str] = {}  # to the user's requests, the latest news last
        self._run = run
        self._flights = run.flights
        self._note = run.story.note

    @property
    def reply(self) -> str:
        return "\n".join(list(self._replies.values())[-_REPLIES:])

    def do(self, action: Action) -> None:
        """Run an action as a step."""
        self._run.story.begin_step()
        self._run.scheduler.tick()
        getattr(self, action.name)(*action.arguments)
        self._run.is_touched = True
        self._run.catch_up()

    def deliver(self, choice: Choice) -> None:
        self._deliver(self._find(choice, "deliver"))

    def _deliver(self, message: Message) -> None:
        self._flights.deliver(message)
        is_awaited = message.kind in _OF_A_TIMER
        self._run.let_react(message.receiver, message.call if is_awaited else None)

    def deliver_all(self) -> None:
        """Deliver the messages that the user does not hold, and all that these cause."""
        count = 0
        while count < _MOST_AT_ONCE and not self._run.scheduler.is_stopped:
            message = self._flights.first_free()
            if not message:
                break
            self._deliver(message)
            count += 1
        if not count:
            raise Impossible("there is nothing to deliver")
        lost = min(self._run.story.count(story.LOST), count)
        parts = []
        if lost < count:
            parts.append(f"you deliver {counted(count - lost, 'message')}")
        if lost:
            parts.append(f"the network loses {counted(lost, 'message')}")
        self._run.story.summary = ", and ".join(parts)

    def drop(self, choice: Choice) -> None:
        self._flights.drop(self._find(choice, "drop"))

    def hold(self, choice: Choice) -> None:
        message = self._find(choice, "hold")
        self._flights.hold(message)
        self._note("fault", "", f"you hold {_in_words(message)}")

    def release(self, choice: Choice) -> None:
        message = self._find(choice, "release")
        self._flights.release(message)
        self._note("fault", "", f"you release {_in_words(message)}")

    def _find(self, choice: Choice, action: str) -> Message:
        return choice.among(self._flights.messages.values(), action)

    def time_out(self, lane: str) -> None:
        """Put a server's clock forward until it acts. So this works with any kind of timer."""
        process = self._running(lane)
        role = self._run.states.role_of(lane)
        before = self._run.states.view(lane)
        events = self._run.story.events
        began = process.now
        seen = 0
        has_acted = False
        end = began + _LONGEST_TIMER
        while not has_acted and self._run.fast_forward(process, end - process.now):
            has_acted = any(map(_shows_a_timeout, events[seen:]))
            has_acted |= self._run.states.role_of(lane) not in (role, "candidate")
            if any(isinstance(event, story.Passage) for event in events[seen:]):
                # A new candidate may make a call of its own, and ask for votes after the reply.
                has_acted |= self._run.states.view(lane).term != before.term
            seen = len(events)
        jump = f"{(process.now - began) * 1000:,.0f} ms"
        if not has_acted:
            self._run.story.open_with(
                f"you put the clock of {lane} forward by {jump}, to no effect"
            )
            return
        timer = "heartbeat timer" if before.role == "leader" else "timer"
        if before.why == SUSPENDED:
            timer = f"suspension and the {timer}"
        self._run.story.open_with(f"you let the {timer} of {lane} run out, {jump} early")
        self._run.let_react(lane)

    def kill(self, lane: str) -> None:
        process = self._running(lane)
        self._note("fault", lane, "is killed")
        self._run.cluster.kill(process)
        self._run.let_react(lane)

    def restart(self, lane: str, code: Path | None = None) -> None:
        """Start a server again, with the Python files of this folder if one is given."""
        if lane in self._run.running:
            raise Impossible(f"{lane} is running")
        if code:
            self._run.world.program = self._run.world.program.edited(code)
        self._run.cluster.start(lane)
        self._run.let_react(lane)

    def disturb(self, disturbance: Disturbance) -> None:
        self._flights.disturbances[disturbance.text] = disturbance
        self._note("fault", "", disturbance.text)

    def heal(self, text: str) -> None:
        """End the fault with this description; without one, all."""
        for disturbance in list(self._flights.disturbances.values()):
            if text in ("", disturbance.text):
                del self._flights.disturbances[disturbance.text]
                self._note("fault", "", healing(disturbance.name))
        for cut in list(self._run.links.cuts):
            if text in ("", cut.fault.text):
                self._run.links.heal(cut)
                self._note("fault", "", healing(cut.name))

    def send(self, lane: str, path: str, data: bytes) -> None:
        """Make a client's call, which meets no fault and takes no time on its way."""
        self._running(lane)
        rpc = Rpc(self._run.user, self._run.cluster.port_of(lane, path), path, data, TIMEOUT)
        self.requests.append(rpc)
        rpc.on_end.append(partial(self._see_outcome, rpc))
        self._run.world.network.send(rpc)
        if not rpc.outcome:
            self._show_reply(rpc, "waiting…")
        self._run.let_react(lane)

    def _see_outcome(self, rpc: Rpc) -> None:
        assert rpc.outcome
        call = self._run.calls.of[rpc]
        if not call.done:
            self._note("fact", CLIENT, f"gives up its {rpc.method} after {TIMEOUT:g} s")
        answer = f"failed: {rpc.outcome.code.name} {rpc.outcome.details}"
        if call.reply and call.returned:
            answer = brief_reply(call) or "an empty reply"
        self._show_reply(rpc, answer)

    def _show_reply(self, rpc: Rpc, text: str) -> None:
        call = self._run.calls.of[rpc]
        values = values_in_words(call.requests[0], str)
        self._replies.pop(rpc, None)
        self._replies[rpc] = f"{rpc.method}({values}) at {call.receiver}: {text}"

    def _running(self, lane: str) -> Process:
        if lane not in self._run.running:
            raise Impossible(f"{lane} is not running")
        return self._run.cluster.servers[lane]


def _shows_a_timeout(event: story.Passage | story.Fact) -> bool:
    """A new candidate has acted only when it asks for votes. One that gives up sends nothing."""
    if isinstance(event, story.Passage):
        return kind_of(event.call, event.is_reply) in _OF_A_TIMER
    role = story.ROLE_LINE.search(event.text)
    return event.kind == "exit" or bool(role and role[1].lower() != "candidate")


def _in_words(message: Message) -> str:
    what = f"{'the reply to ' if message.is_reply else ''}{message.call.method.name}"
    return f"{what} from {message.sender} to {message.receiver}"
