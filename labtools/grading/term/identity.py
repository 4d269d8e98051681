"""Tell whether a value in a class list names one person, and so may join two records.

A value does not if it is a placeholder, or if two people have it or have had it. No list of
placeholders is complete, so free text also needs something else in the row that agrees.
"""

import re
from collections import defaultdict
from collections.abc import Iterable

from labtools.grading.submissions import Student

_PLACEHOLDER = re.compile(
    r"0*|x+|na|nan|nil|no|none|null|tba|tbc|tbd|todo|missing|pending|unknown"
    r"|no(name|id|e?mail|reply|login|account|github)"
)


def is_placeholder(value: str) -> bool:
    """Tell whether a cell is empty or stands for no value, as n/a, - and none@example.org do."""
    word = re.sub(r"[\W_]", "", value.partition("@")[0] or value)
    return bool(_PLACEHOLDER.fullmatch(word.casefold()))


def is_free_text(value: str) -> bool:
    """Tell whether an id or email address has no digit and no @, and so may be a remark."""
    return not re.search(r"[\d@]", value)


def differ(one: str, other: str) -> bool:
    """Tell whether two ids or email addresses are both filled in, and are not the same."""
    if is_placeholder(one) or is_placeholder(other):
        return False
    return one.casefold().lstrip("0") != other.casefold().lstrip("0")  # Excel drops the zeros.


def names_overlap(one: str, other: str) -> bool:
    """Tell whether two names have a word in common, as they do after most corrections."""
    return not _words(one).isdisjoint(_words(other))


def shared_values(students: Iterable[Student]) -> set[str]:
    """Return the ids and email addresses, in lower case, that several of these students have."""
    holders = defaultdict(set)
    for student in students:
        person = student.name.casefold(), student.id.casefold(), student.email.casefold()
        holders[student.id.casefold()].add(person)
        holders[student.email.casefold()].add(person)
    return {value for value in holders if value and len(holders[value]) > 1}


def _words(name: str) -> set[str]:
    words = re.split(r"[\s,-]+", name.partition("@")[0].casefold())
    return {word for word in words if word}
