"""What the record of any check of lab 2 can prove: an answer that belongs to another client."""

import re
from dataclasses import dataclass

from labtools.author import History, NothingToJudge, Record, Unsafe, show_bytes

MIXED = "answers that are mixed up between clients"
_VERDICT = re.compile(rb"\D*(\d{4,}) is (?:not )?(?:a )?prime\D*")


@dataclass(eq=False)
class Question(Record):
    """A number that a client of the grader has sent."""

    number: int


@dataclass(eq=False)
class Answer(Record):
    """The reply that followed a question. `verdict` is None unless it has a known form."""

    number: int
    reply: bytes
    verdict: bool | None


def answers_are_the_clients_own(history: History) -> Unsafe | NothingToJudge | None:
    """No reply is about another client's number, and a number has one verdict for all clients."""
    questions = history.of(Question)
    first: dict[int, Answer] = {}
    out_of_step = set()  # clients with an unknown reply, whose rest may come with the next one
    for answer in history.of(Answer):
        client = answer.receiver
        shown = show_bytes(answer.reply)
        own = {question.number for question in questions if question.sender == client}
        expected = f"the {client} gets the answer to its own number, {answer.number}"
        for named in filter(None, map(_VERDICT.fullmatch, answer.reply.splitlines())):
            asked = [question for question in questions if question.number == int(named[1])]
            if asked and asked[-1].number not in own:
                seen = f"`{show_bytes(named[0])}`, which the {asked[-1].sender} has asked for"
                return Unsafe(expected, seen, answer.sender, evidence=[asked[-1], answer])
        if answer.verdict is None:
            out_of_step.add(client)
        elif client not in out_of_step:
            earlier = first.setdefault(answer.number, answer)
            if earlier.verdict != answer.verdict and earlier.receiver != client:
                other = f"the {earlier.receiver} got `{show_bytes(earlier.reply)}`"
                seen = f"`{shown}`, but for the same number {other}"
                return Unsafe(expected, seen, answer.sender, evidence=[earlier, answer])
    understood = {answer.receiver for answer in history.of(Answer) if answer.verdict is not None}
    return None if len(understood) > 1 else NothingToJudge()
