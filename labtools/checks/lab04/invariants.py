"""What the record of any check of lab 4 can prove: a reply that belongs to another client."""

import re

from labtools.author import Call, History, NothingToJudge, Unsafe
from labtools.checks.lab04.messages import texts, values

MIXED = "answers that are mixed up between clients"
# No server produces one of the grader's random words by chance, forwards or backwards.
_WORD = re.compile(r"w\d+[a-z]{4}z")
_VERDICT = re.compile(r"\D*(\d{4,}) is (?:not )?(?:a )?prime\D*")


def replies_are_the_clients_own(history: History) -> Unsafe | NothingToJudge | None:
    """No reply has a word, or is about a number, that only another client has sent."""
    calls = history.of(Call)
    # Replies are read first, so the request of each is among those that are read next.
    told: list[tuple[Call, str]] = []
    for call in calls:
        replies = texts(list(call.replies))
        told += [(call, subject) for subject in subjects(replies)]
    askers: dict[str, dict[str, Call]] = {}
    for call in history.of(Call):
        sent = " ".join(map(str, values(list(call.requests))))
        for subject in _WORD.findall(sent) + re.findall(r"\d{4,}", sent):
            askers.setdefault(subject, {})[call.sender] = call
    # A server that misreads numbers can name one that another client happens to have sent.
    misreads = any(subject.isdigit() and subject not in askers for _call, subject in told)
    for call, subject in told:
        if subject in askers and call.sender not in askers[subject]:
            if misreads and subject.isdigit() and _is_always_named(subject, call, calls):
                continue
            other = next(iter(askers[subject].values()))
            return Unsafe(
                f"the {call.sender} gets replies to its own requests only",
                f"a reply of {call.method.name} about {subject}, which the {other.sender} has sent",
                call.receiver,
                evidence=[other, call],
            )
    understood = {call.sender for call, subject in told if subject in askers}
    return None if len(understood) > 1 else NothingToJudge()


def _is_always_named(number: str, call: Call, calls: list[Call]) -> bool:
    """Tell whether every finished call with the same requests has a reply about this number."""
    finished = [other for other in calls if other.done and not other.error]
    repeats = [other for other in finished if other.requests == call.requests]
    return all(number in subjects(texts(repeat.replies)) for repeat in repeats)


def subjects(replies: list[str]) -> list[str]:
    """Return the words and numbers that these texts are certainly about."""
    lines = [line for text in replies for line in text.splitlines()]
    numbers = [verdict[1] for verdict in map(_VERDICT.fullmatch, lines) if verdict]
    words = [word for line in lines for word in _WORD.findall(f"{line} {line[::-1]}")]
    return numbers + words
