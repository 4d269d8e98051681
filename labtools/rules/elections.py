"""The rules of elections. A rule is a function that yields the violations of its docstring."""

from collections.abc import Iterator

from labtools.records.calls import Call
from labtools.rules.messages import stated_term
from labtools.rules.requests import Elections, Sent, is_student, read_sent
from labtools.rules.task import VOTE
from labtools.rules.violations import Requirement, Violation, Violations

ONE_LEADER_EXPECTED = "one leader in a term at the most"
_SELF_CALL = 0.1  # s; some candidates ask themselves by a call, which another can overtake


def _votes_for(run: Elections, beat: Sent) -> list[Sent]:
    """Return the votes, of any term, that may have reached a leader before this heartbeat."""
    asked = run.asked(beat.sender)
    returned = (vote for vote in asked if 0 < vote.call.returned < beat.call.began)
    return [vote for vote in returned if vote.result is not False]


def _voters(votes: list[Sent], term: int) -> set[int]:
    return {vote.receiver for vote in votes if vote.term == term}


def _own_vote(run: Elections, given: Sent) -> list[Sent]:
    """Return what proves that the receiver of a request has voted for itself in that term.

    That it asks for votes is not enough: some ask themselves by a call, which another can overtake.
    """
    voter = given.receiver
    term = given.term
    own_requests = [request for request in run.asked(voter) if request.term == term]
    if not own_requests:
        return []
    candidacy = own_requests[0]
    if beat := run.reigns.get((term, voter)):
        has_needed_it = len(_voters(_votes_for(run, beat), term)) == run.majority - 1
        return [candidacy, beat] if has_needed_it else []
    refusals = _earlier_refusals(run, given, candidacy)
    of_fake_peers = [vote for vote in refusals if not is_student(vote.call.sender)]
    return [candidacy, of_fake_peers[0]] if of_fake_peers else []


def _earlier_refusals(run: Elections, given: Sent, candidacy: Sent) -> list[Sent]:
    """Return the calls in which a candidate has refused the request that it later grants."""
    same = given.receiver, given.term, given.call.request
    return [
        vote
        for vote in run.votes
        if (vote.receiver, vote.term, vote.call.request) == same
        and (vote.result, stated_term(vote.call.reply)) == (False, given.term)
        and candidacy.call.began < vote.call.delivered <= vote.call.answered < given.call.delivered
    ]


def second_votes(run: Elections) -> Violations:
    """A server votes for one candidate in a term, which may be itself."""
    firsts: dict[tuple[int, int], Sent] = {}
    for given in run.votes:
        if not given.result or not is_student(given.call.receiver):
            continue
        first = firsts.setdefault((given.receiver, given.term), given)
        other = f"server {first.sender}"
        proof = [first]
        # The request that has begun later may have been answered first.
        second = max(given, first, key=lambda vote: vote.call.answered)
        if first.sender == given.sender:
            other = "itself"
            proof = _own_vote(run, given)
            second = given
        if proof and given.sender != given.receiver:
            yield Violation(
                Requirement.ONE_VOTE,
                server=given.call.receiver,
                call=second.call,
                expected="a server votes once in a term",
                seen=f"in term {given.term}, server {given.receiver} has voted for {other}"
                f" and for server {given.sender}",
                evidence=[request.call for request in (*proof, given)],
            )


def votes_of_candidates(run: Elections) -> Violations:
    """A candidate has voted for itself, so it has no vote left in that term."""
    granted = (vote for vote in run.votes if vote.result)
    for given in granted:
        for candidacy in run.asked(given.receiver):
            if candidacy.term != given.term:
                continue
            is_earlier = candidacy.call.began + _SELF_CALL < given.call.delivered
            # A refusal shows as well that its own vote was cast.
            if is_earlier or _earlier_refusals(run, given, candidacy):
                yield Violation(
                    Requirement.ONE_VOTE,
                    server=given.call.receiver,
                    call=given.call,
                    expected="a server votes once in a term, and a candidate for itself",
                    seen=f"in term {given.term}, server {given.receiver} has asked for votes, and"
                    f" then has voted for server {given.sender}",
                    evidence=[candidacy.call, given.call],
                )


def _minority_leaders(run: Elections) -> Iterator[tuple[Sent, list[Sent], list[Sent]]]:
    """Yield (heartbeat, votes of its term, late votes) for each leader without a majority.

    A late vote was given for an earlier term, and has arrived in this one. Late votes are listed
    only if they would complete the majority.
    """
    for (term, leader), beat in run.reigns.items():
        votes = _votes_for(run, beat)
        if len(_voters(votes, term)) + 1 >= run.majority:
            continue
        timely = [vote for vote in votes if vote.term == term]
        term_began = min(
            request.call.began
            for request in run.votes + run.beats
            if request.term == term and leader in (request.sender, request.receiver)
        )
        late = [vote for vote in votes if vote.term < term and vote.call.returned > term_began]
        completes_majority = len(timely + late) + 1 >= run.majority
        yield beat, timely, late if completes_majority else []


def _without_majority(run: Elections, beat: Sent, timely: list[Sent]) -> str:
    count = len(_voters(timely, beat.term)) + 1
    return f"server {beat.sender} leads term {beat.term} with {count} of {run.size} votes"


def leaders_without_majority(run: Elections) -> Violations:
    """A leader has got the votes of more than half of the servers in its term."""
    for beat, timely, late in _minority_leaders(run):
        if not late:
            asked = [request for request in run.asked(beat.sender) if request.term == beat.term]
            yield Violation(
                Requirement.MAJORITY,
                server=beat.call.sender,
                call=beat.call,
                expected=f"a leader has {run.majority} of {run.size} votes of its term",
                seen=f"{_without_majority(run, beat, timely)}, its own included",
                evidence=[request.call for request in (*asked, beat)],
            )


def late_votes(run: Elections) -> Violations:
    """No leader owes its majority to a vote that it has asked for in an earlier term."""
    for beat, timely, late in _minority_leaders(run):
        if late:
            yield Violation(
                Requirement.MAJORITY,
                server=beat.call.sender,
                call=beat.call,
                expected="a vote counts only in the term for which it was given",
                seen=f"{_without_majority(run, beat, timely)}, after a late vote of server"
                f" {late[0].receiver} for term {late[0].term}",
                evidence=[late[0].call, beat.call],
            )


def stale_grants(run: Elections) -> Violations:
    """A server that has replied with a term grants no later request of a lower one."""
    answered = [request for request in run.votes + run.beats if request.call.answered]
    steps = [(request.call.delivered, False, request) for request in answered]
    steps += [(request.call.answered, True, request) for request in answered]
    highest: dict[str, tuple[int, Sent]] = {}  # by lane: a term, and the call whose reply has it
    for _, is_reply, request in sorted(steps, key=lambda step: step[:2]):
        lane = request.call.receiver
        term, shown = highest.get(lane, (0, request))
        if is_reply:
            replied_term = stated_term(request.call.reply) or 0
            if replied_term > term:
                highest[lane] = replied_term, request
        elif request.term < term and request.result and is_student(lane):
            yield stale_grant(run.names[request.call.method], request, term, [shown.call])


def stale_grant(name: str, request: Sent, term: int, proof: list[Call]) -> Violation:
    """Describe a True from a server that these calls show to have been in a higher term."""
    lane = request.call.receiver
    return Violation(
        Requirement.STALE_TERM,
        server=lane,
        call=request.call,
        expected="a request with a lower term gets False",
        seen=f"{lane} was in term {term}, and then returned True to {name} of term {request.term}",
        evidence=[*proof, request.call],
    )


def first_broken(violation: Violation) -> Violation:
    """Name a second vote by R3 if its own reply shows that the request's term was stale."""
    vote = read_sent(violation.call)
    term = stated_term(violation.call.reply) or 0
    if violation.requirement is Requirement.ONE_VOTE and vote and vote.term < term:
        return stale_grant(VOTE, vote, term, [])
    return violation


def second_leaders(run: Elections) -> Violations:
    """No two servers lead in one term."""
    first_beats: dict[int, Sent] = {}  # by term
    for (term, leader), beat in run.reigns.items():
        first = first_beats.setdefault(term, beat)
        if first is beat:
            continue
        seen = f"two leaders in term {term}: the servers {first.sender} and {leader}"
        evidence = [first, beat]
        for heartbeat in (first, beat):
            votes = _votes_before(run, heartbeat)
            voters = sorted({vote.receiver for vote in votes}) or "none"
            seen += f"\npeers that voted for server {heartbeat.sender}: {voters}"
            evidence += votes
        yield Violation(
            Requirement.ONE_LEADER,
            server=beat.call.sender,
            call=beat.call,
            expected=ONE_LEADER_EXPECTED,
            seen=seen,
            evidence=[request.call for request in evidence],
        )


def _votes_before(run: Elections, beat: Sent) -> list[Sent]:
    """Return the votes of its term that a leader had received when it sent a heartbeat."""
    asked = [request for request in run.asked(beat.sender) if request.term == beat.term]
    return [vote for vote in asked if vote.result and vote.call.returned < beat.call.began]
