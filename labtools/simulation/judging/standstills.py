"""The findings of a cluster that does not recover, each with the last calls that have failed it.

No single step is known to be wrong here, so the server whose lines are shown is a guess.
"""

from labtools.records.batch import CLIENT
from labtools.rules.messages import agrees
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.task import APPEND, VOTE
from labtools.simulation.cluster.calls import Call, is_followed
from labtools.simulation.judging.findings import Finding, Health, Part

_LATELY = 5.0  # s within which a server that still tries has sent something
_IN_FLIGHT = 0.3  # s; what a later call leads to may be yet to come
_SHORTEST_TIMEOUT = 0.15  # s (R7 of lab 6)


class Standstill:
    """Explains the end of a run.

    Args:
        lanes: the servers that are not silent, of `size` in all.
        slowness: of the program's timers; see `Timing`.
    """

    def __init__(
        self, calls: list[Call], lanes: list[str], size: int, now: float, slowness: int
    ) -> None:
        self._calls = [call for call in calls if not call.is_copy and call.sender != call.receiver]
        self._lanes = lanes
        self._size = size
        self._now = now
        self._slowness = slowness

    def without_leader(self) -> Finding:
        finding = self._finding(Health.ELECTS, "a leader that a majority follows", "there is none")
        votes = self._last_round(VOTE)
        beats = self._last_round(APPEND)
        if self._is_recent(votes):
            self._explain_election(finding, votes)
            return finding
        finding.details = self._last_requests()
        if self._is_recent(beats):
            finding.seen = f"no majority follows the heartbeats of {beats[0].sender}"
            _show_round(finding, beats, Part.TERM)
        elif votes:
            finding.seen += f", and no server has asked for votes since {votes[0].began:.3f} s"
            finding.calls = [vote for vote in votes if vote.answered]
            self._show_idle(finding, votes[0].sender)
        else:
            finding.seen = "no server asks for votes"
            self._show_idle(finding, self._lanes[0])
        return finding

    def without_steady_leader(self, seconds: float) -> Finding:
        finding = self._finding(
            Health.LEADER_STAYS,
            f"a leader keeps its majority for {seconds:g} s",
            "each leader has lost it sooner",
        )
        last_beats: dict[str, Call] = {}  # by receiver
        for call in self._calls:
            if call.name == APPEND and call.answered:
                last_beats[call.receiver] = call
            elif call.name == VOTE and call.sender in last_beats and call.sender in self._lanes:
                finding.calls = [last_beats[call.sender], call]
                last_beats.clear()
        if not finding.calls:
            beats = self._last_round(APPEND)
            finding.calls = beats
            _show_quiet(finding, beats[0].sender if beats else self._lanes[0])
            return finding
        beat, vote = finding.calls
        silence = vote.began - beat.delivered
        finding.seen += f"; {vote.sender} asks for votes {silence * 1000:.0f} ms after the last"
        finding.seen += f" heartbeat that it got from {beat.sender}"
        is_early = silence < _SHORTEST_TIMEOUT * self._slowness
        finding.lane = vote.sender if is_early else beat.sender
        finding.about = Part.TIMERS | Part.ROLE
        return finding

    def without_commit(self) -> Finding:
        finding = self._finding(
            Health.COMMITS,
            "a SetVal returns True",
            "there is a leader, but each try of a client fails",
        )
        beats = self._last_round(APPEND)
        if not beats:
            return finding
        leader = beats[0].sender
        _show_round(finding, beats, Part.COMMIT | Part.LOG)
        if finding.peer:
            finding.seen += f"; {finding.peer} still refuses its {beats[0].method.name}"
        else:
            writes = (call for call in self._calls if call.name == "SetVal")
            tries = [call for call in writes if (call.sender, call.receiver) == (CLIENT, leader)]
            ended = [call for call in tries if call.done]
            finding.calls += (ended or tries)[-1:]
        return finding

    def _last_requests(self) -> list[str]:
        """Say what each server has last sent to a peer."""
        last = {call.sender: call for call in self._calls if call.name in (VOTE, APPEND)}
        if not last:
            return []
        sentences = []
        for lane in self._lanes:
            sent = "has neither asked for votes nor led"
            if call := last.get(lane):
                sent = f"has last sent {call.method.name} in term {call.term}"
                sent += f", at {call.began:.3f} s"
            sentences.append(f"{lane.capitalize()} {sent}.")
        return sentences

    def _finding(self, rule: Health, expected: str, seen: str) -> Finding:
        if len(self._lanes) < self._size:
            expected += ", also while one peer does not answer"
        return Finding(rule.text, expected, seen, is_hang=True, is_standstill=True)

    def _explain_election(self, finding: Finding, votes: list[Call]) -> None:
        count = 1 + sum(bool(vote.returned) and agrees(vote.reply) for vote in votes)
        finding.seen += f"; in term {votes[0].term}, {votes[0].sender} has got {count} of"
        finding.seen += f" {self._size} votes, its own included"
        if count > self._size // 2:
            votes = [vote for vote in votes if agrees(vote.reply)]
        _show_round(finding, votes, Part.VOTE)
        # To refuse an older log is right. But the server with the newer one must then stand itself.
        refusers = (vote.receiver for vote in votes if vote.reply and not agrees(vote.reply))
        if idle := next(filter(self._is_idle, refusers), None):
            finding.seen += f"; {idle} refuses, but does not stand for election itself"
            finding.peer = ""
            self._show_idle(finding, idle)

    def _show_idle(self, finding: Finding, lane: str) -> None:
        _show_quiet(finding, lane)
        if self._is_idle(lane):
            finding.idle_since = self._last_timer_reset(lane)

    def _is_idle(self, lane: str) -> bool:
        return self._last_timer_reset(lane) < self._now - _LATELY * self._slowness

    def _last_timer_reset(self, lane: str) -> float:
        """Return when a server has last stood, led, granted a vote or followed a leader."""
        times = [0.0]
        for call in self._calls:
            if call.sender == lane and (call.name in (VOTE, APPEND) or is_pre_vote(call)):
                times.append(call.began)
            elif call.receiver == lane and call.answered:
                has_voted = call.name == VOTE and agrees(call.reply)
                if has_voted or (call.name == APPEND and is_followed(call)):
                    times.append(call.answered)
        return max(times)

    def _last_round(self, name: str) -> list[Call]:
        """Return what the last server to call this RPC has last sent to each peer in that term."""
        named = (call for call in self._calls if call.name == name and call.sender in self._lanes)
        calls = list(named)
        in_flight = _IN_FLIGHT * self._slowness
        settled = [call for call in calls if call.began < self._now - in_flight]
        if not settled:
            return []
        last = settled[-1]
        by_peer: dict[str, Call] = {}
        for call in calls:
            is_needed = call.began <= last.began or call.receiver not in by_peer
            if is_needed and (call.sender, call.term) == (last.sender, last.term):
                by_peer[call.receiver] = call
        return list(by_peer.values())

    def _is_recent(self, calls: list[Call]) -> bool:
        return any(call.began > self._now - _LATELY * self._slowness for call in calls)


def _show_round(finding: Finding, calls: list[Call], about: Part) -> None:
    """Show requests of one server. If some are refused, either side may be wrong."""
    refused = [call for call in calls if call.delivered and call.done and not agrees(call.reply)]
    finding.calls = refused or [call for call in calls if call.delivered] or calls
    finding.lane = calls[0].sender
    finding.peer = refused[0].receiver if refused else ""
    finding.about = about
    if refused and refused[0].error:  # It may never have woken from a suspension.
        _show_quiet(finding, finding.peer)


def _show_quiet(finding: Finding, lane: str) -> None:
    finding.lane = lane
    finding.is_quiet = True
    finding.about = Part.TIMERS | Part.ROLE
