"""Hand on what a scene records, and keep none of it: a watched run may last for hours."""

from collections import deque

from labtools.author import Call, History, Record, Scene
from labtools.common.words import cut
from labtools.records.batch import Batch
from labtools.records.trace import Event, Trace
from labtools.watching.views import LONGEST_TEXT

_STREAMED = 200  # the last messages of a stream, which are kept


class _Trace(Trace):
    def __init__(self) -> None:
        super().__init__()
        self.new: deque[Event] = deque()

    def add(self, kind: str, lane: str, text: str, receiver: str = "", lost: bool = False) -> Event:
        event = super().add(kind, lane, text, receiver, lost)
        event.text = cut(text, LONGEST_TEXT)  # The trace of a report keeps less.
        self.new.append(event)
        return event


class _History(History):
    def __init__(self) -> None:
        super().__init__()
        self.new: deque[Call] = deque()

    def add[Kind: Record](self, record: Kind) -> Kind:
        if isinstance(record, Call):
            self.new.append(record)
        return record


class Recording:
    """Takes the place of a scene's trace and history."""

    def __init__(self, scene: Scene) -> None:
        self._trace = _Trace()
        self._history = _History()
        scene.trace = self._trace
        scene.history = self._history
        self._in_flight: list[Call] = []
        self._held: tuple[list[Event], list[Call], list[Call]] = [], [], []

    def take(self) -> Batch:
        """Return the interval before the last one, so that its calls have got their replies."""
        events, begun, ended = self._held
        calls = {id(event): call for call in ended + self._in_flight for event in call.events}
        batch = Batch([(event, calls.get(id(event))) for event in events], begun, ended)
        # Calls are taken after events, so that no event lacks its call.
        ended = [call for call in self._in_flight if call.done]
        events = _drain(self._trace.new)
        begun = _drain(self._history.new)
        over = set(ended)
        self._in_flight = [call for call in self._in_flight if call not in over] + begun
        for call in self._in_flight:  # A stream may stay open for the whole run.
            del call.requests[1:-_STREAMED]
            del call.replies[1:-_STREAMED]
            del call.events[1:-_STREAMED]
        self._held = events, begun, ended
        return batch


def _drain[T](queue: deque[T]) -> list[T]:
    return [queue.popleft() for _ in range(len(queue))]
