"""Keeps the picture of the last election for the live page, which forgets all else after a minute.

Events, marks and messages are those of timeline.py.
"""

from collections import deque

BEFORE = 3.0  # s before a victory that are kept: enough for several split votes
AFTER = 1.0  # s after it; by then lost messages are known, too
SILENCE = 0.35  # s before the first candidate: shows the old leader's last heartbeat
REPEAT_INTERVAL = 30.0  # s; a page that is opened gets the events of the last minute


class LastElection:
    """Cuts the seconds around the latest victory out of the events."""

    def __init__(self) -> None:
        self._events: deque[dict] = deque()
        self._won: float | None = None  # the time of a victory whose picture still grows
        self._picture: dict | None = None
        self._told = 0.0

    def won(self, time: float) -> None:
        """Note that a server has become the leader."""
        self._won = time

    def add(self, event: dict) -> dict | None:
        """Take the next event; return the picture if it has changed or is due again."""
        now = event["now"]
        self._events.append(event)
        while self._events[0]["now"] < now - BEFORE - AFTER:
            self._events.popleft()
        won = self._won
        picture = self._picture
        if won is not None and now >= won + AFTER:
            self._picture = self._cut(won)
            self._won = None
        elif won is not None and (not picture or picture["won"] != won):
            self._picture = self._cut(won)
        elif now < self._told + REPEAT_INTERVAL:
            return None
        self._told = now
        return self._picture

    def _cut(self, won: float) -> dict:
        first, *others = self._events
        oldest = first["now"]
        states = [{**state, "server": state["id"], "time": oldest} for state in first["servers"]]
        marks = [mark for event in others for mark in event["marks"]]
        stood = [mark["time"] for mark in marks if mark["role"] == "candidate"]
        # Earlier candidates belong to an earlier election.
        led = [mark["time"] for mark in marks if mark["role"] == "leader" and mark["time"] < won]
        previous_victory = max(led, default=0.0)
        candidacies = [time for time in stood if time > previous_victory]
        began = min([won, *candidacies])
        return {
            "began": began - SILENCE,
            "won": won,
            "oldest": oldest,
            "latest": self._events[-1]["now"],
            "marks": states + marks,
            "messages": [message for event in self._events for message in event["messages"]],
        }
