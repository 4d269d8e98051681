"""The rules of elections. Each function yields the violations of the rule in its docstring."""

from collections.abc import Iterator

from labtools.author import Unsafe
from labtools.grading.checks.lab06.programs.messages import stated_term
from labtools.grading.checks.lab06.programs.runs import Elections, Sent, is_student

_SELF_CALL = 0.1  # s; some candidates ask themselves by a call, which another can overtake


def _votes_for(run: Elections, beat: Sent) -> list[Sent]:
    """Return the votes, of any term, that may have reached a leader before this heartbeat."""
    asked = run.asked(beat.sender)
    return [it for it in asked if 0 < it.call.returned < beat.call.began and it.result is not False]


def _voters(votes: list[Sent], term: int) -> set[int]:
    return {it.receiver for it in votes if it.term == term}


def _own_vote(run: Elections, given: Sent) -> list[Sent]:
    """Return what proves that the receiver of a request has voted for itself in that term.

    That it asks for votes is not enough: some ask themselves by a call, which another can overtake.
    """
    voter, term = given.receiver, given.term
    stood = [it for it in run.asked(voter) if it.term == term][:1]
    if stood and (beat := run.reigns.get((term, voter))):
        has_needed_it = len(_voters(_votes_for(run, beat), term)) == run.majority - 1
        return [*stood, beat] if has_needed_it else []
    refusals = [
        it
        for it in run.votes
        if stood
        and not is_student(it.call.sender)
        and (it.receiver, it.term, it.call.request) == (voter, term, given.call.request)
        and (it.result, stated_term(it.call.reply)) == (False, term)
        and stood[0].call.began < it.call.delivered <= it.call.answered < given.call.delivered
    ]
    return [*stood, refusals[0]] if refusals else []


def second_votes(run: Elections) -> Iterator[Unsafe]:
    """A server votes for one candidate in a term, which may be itself."""
    firsts: dict[tuple[int, int], Sent] = {}
    for given in run.votes:
        if not given.result or not is_student(given.call.receiver):
            continue
        first = firsts.setdefault((given.receiver, given.term), given)
        other, proof = f"server {first.sender}", [first]
        if first.sender == given.sender:
            other, proof = "itself", _own_vote(run, given)
        if proof and given.sender != given.receiver:
            yield Unsafe(
                "a server votes once in a term",
                f"in term {given.term}, server {given.receiver} has voted for {other}"
                f" and for server {given.sender}",
                given.call.receiver,
                evidence=[it.call for it in (*proof, given)],
            )


def votes_of_candidates(run: Elections) -> Iterator[Unsafe]:
    """A candidate has voted for itself, so it has no vote left in that term."""
    for given in (it for it in run.votes if it.result):
        for stood in run.asked(given.receiver):
            if stood.term == given.term and stood.call.began + _SELF_CALL < given.call.delivered:
                yield Unsafe(
                    "a server votes once in a term, and a candidate for itself",
                    f"in term {given.term}, server {given.receiver} has asked for votes, and then"
                    f" has voted for server {given.sender}",
                    evidence=[stood.call, given.call],
                )


def _usurpers(run: Elections) -> Iterator[tuple[Sent, list[Sent], list[Sent]]]:
    """Yield (heartbeat, votes of its term, late votes) for each leader without a majority.

    The late ones are listed only if they would complete the majority.
    """
    for (term, leader), beat in run.reigns.items():
        votes = _votes_for(run, beat)
        if len(_voters(votes, term)) + 1 >= run.majority:
            continue
        timely = [it for it in votes if it.term == term]
        news = [it for it in run.votes + run.beats if it.term == term and leader in it[:2]]
        begun = min(it.call.began for it in news)
        late = [it for it in votes if it.term < term and it.call.returned > begun]
        yield beat, timely, late if len(timely + late) + 1 >= run.majority else []


def _without_majority(run: Elections, beat: Sent, timely: list[Sent]) -> str:
    count = len(_voters(timely, beat.term)) + 1
    return f"server {beat.sender} leads term {beat.term} with {count} of {run.size} votes"


def leaders_without_majority(run: Elections) -> Iterator[Unsafe]:
    """A leader has got the votes of more than half of the servers in its term."""
    for beat, timely, late in _usurpers(run):
        if not late:
            asked = [it for it in run.asked(beat.sender) if it.term == beat.term]
            yield Unsafe(
                f"a leader has {run.majority} of {run.size} votes of its term",
                f"{_without_majority(run, beat, timely)}, its own included",
                beat.call.sender,
                evidence=[it.call for it in (*asked, beat)],
            )


def late_votes(run: Elections) -> Iterator[Unsafe]:
    """No leader owes its majority to a vote that it has asked for in an earlier term."""
    for beat, timely, late in _usurpers(run):
        if late:
            yield Unsafe(
                "a vote counts only in the term for which it was given",
                f"{_without_majority(run, beat, timely)}, after a late vote of server"
                f" {late[0].receiver} for term {late[0].term}",
                beat.call.sender,
                evidence=[late[0].call, beat.call],
            )


def stale_grants(run: Elections) -> Iterator[Unsafe]:
    """A server that has replied with a term grants no later request of a lower one."""
    answered = [it for it in run.votes + run.beats if it.call.answered]
    steps = [(it.call.delivered, False, it) for it in answered]
    steps += [(it.call.answered, True, it) for it in answered]
    highest: dict[str, tuple[int, Sent]] = {}  # by lane: a term, and the call whose reply has it
    for _, is_reply, it in sorted(steps, key=lambda step: step[:2]):
        lane = it.call.receiver
        term, shown = highest.get(lane, (0, it))
        if is_reply and (own := stated_term(it.call.reply) or 0) > term:
            highest[lane] = own, it
        elif not is_reply and it.term < term and it.result and is_student(lane):
            yield Unsafe(
                "a request with a lower term gets False",
                f"{lane} was in term {term}, and then returned True to"
                f" {run.names[it.call.method]} of term {it.term}",
                lane,
                evidence=[shown.call, it.call],
            )
