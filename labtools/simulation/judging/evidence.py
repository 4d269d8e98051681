"""Complete the finding of a broken rule from all calls of its run. The rules keep only a few."""

from labtools.rules.messages import agrees, stated_term
from labtools.rules.task import APPEND, VOTE
from labtools.rules.violations import Requirement
from labtools.simulation.cluster.calls import Call
from labtools.simulation.judging.findings import Finding, Part


def complete(finding: Finding, calls: list[Call]) -> None:
    wrong = finding.call
    assert wrong
    if finding.requirement is Requirement.MAJORITY:
        _add_election(finding, wrong, calls)
    elif finding.requirement is Requirement.ONE_VOTE:
        _add_candidacy(finding, calls)
    while forwarded := _forwarding_of(wrong, calls):
        wrong = forwarded
        finding.calls.append(wrong)
    if wrong is not finding.call:
        finding.call = wrong
        finding.lane = wrong.receiver
        finding.seen += f"; that answer came from {wrong.receiver}"


def _forwarding_of(outer: Call, calls: list[Call]) -> Call | None:
    """Return the call whose answer the receiver of this one has only passed on."""
    for call in calls:
        is_within = 0 < outer.delivered <= call.began < call.returned <= outer.answered
        is_next = (call.sender, call.name) == (outer.receiver, outer.name)
        if is_within and is_next and (call.request, call.reply) == (outer.request, outer.reply):
            return call
    return None


def _add_election(finding: Finding, heartbeat: Call, calls: list[Call]) -> None:
    """Add the late votes of a leader without a majority, or the call that gave it its term."""
    votes = (call for call in calls if call.name == VOTE and not call.is_copy)
    asked = [vote for vote in votes if vote.sender == heartbeat.sender]
    if candidacy := next((vote for vote in asked if vote.term == heartbeat.term), None):
        old = (vote for vote in asked if vote.term < heartbeat.term and agrees(vote.reply))
        finding.calls += [vote for vote in old if candidacy.began < vote.returned < heartbeat.began]
    elif _add_source_of_term(finding, heartbeat, calls):
        finding.seen += "; it has not asked for votes in that term"


def _add_candidacy(finding: Finding, calls: list[Call]) -> None:
    """A server may only seem to be a candidate, if it sends old requests with a new term."""
    terms = {call.term for call in finding.calls if call.sender == finding.lane}
    asked = (call for call in calls if call.name == VOTE and call.sender == finding.lane)
    first = next((vote for vote in asked if vote.term in terms), None)
    if not first:
        return
    answered = [call for call in calls if 0 < call.answered < first.began]
    if _add_source_of_term(finding, first, answered):
        finding.suspect = first
        finding.calls.append(first)
        finding.seen += "; it asked only after it had heard of that term"


def _add_source_of_term(finding: Finding, request: Call, calls: list[Call]) -> bool:
    """Add the call that has first told the sender of a request of its term, if any has."""
    sources = {}
    for call in calls:
        when = 0.0
        if call.receiver == request.sender and call.term == request.term:
            when = call.delivered
        elif call.sender == request.sender and stated_term(call.reply) == request.term:
            when = call.returned
        if call.name in (VOTE, APPEND) and 0 < when < request.began:
            sources[call] = when
    if sources:
        finding.calls.append(min(sources, key=sources.__getitem__))
        finding.about = Part.TERM
    return bool(sources)
