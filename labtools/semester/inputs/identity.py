"""Tell whether a value in a class list names one person, and so may join two records.

A placeholder names no one, and neither does a value that two people have or have had. No list of
placeholders is complete, so free text joins records only if the names agree too.
"""

import re
import unicodedata
from collections import defaultdict
from collections.abc import Iterable
from difflib import SequenceMatcher

from labtools.grading.submissions import Student

_PLACEHOLDER = re.compile(
    r"0*|x+|na|nan|nil|no|none|null|tba|tbc|tbd|todo|missing|pending|unknown"
    r"|no(name|id|e?mail|reply|login|account|github)"
)
_SIMILAR = 0.6  # the share of their letters that two spellings of a word have in common


def is_placeholder(key: str) -> bool:
    """Tell whether an id, email address or login stands for none, as n/a and "ask again" do."""
    is_sentence = " " in key.strip() and is_free_text(key.removeprefix("@"))
    return is_sentence or means_nothing(key)


def means_nothing(value: str) -> bool:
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


def letters(name: str) -> str:
    """Return a name without what an LMS or a teacher changes to make a file name of it."""
    return re.sub(r"[\s!-/:-@\[-`{-~]", "", name).casefold().lstrip("0")


def names_agree(one: str, other: str) -> bool:
    """Tell whether a name may be a correction of another: by its spelling, or by a new surname."""
    shorter, longer = sorted([_words(one), _words(other)], key=len)
    if not shorter:
        return False
    if shorter[0] == longer[0]:
        return True
    return all(_has_similar(longer, word) for word in shorter)


def names_overlap(one: str, other: str) -> bool:
    """Tell whether two names agree, or at least have a word in common."""
    return names_agree(one, other) or not set(_words(one)).isdisjoint(_words(other))


def shared_values(students: Iterable[Student]) -> set[str]:
    """Return the ids and email addresses, in lower case, that several of these students have."""
    holders = defaultdict(set)
    for student in students:
        person = student.name.casefold(), student.id.casefold(), student.email.casefold()
        holders[student.id.casefold()].add(person)
        holders[student.email.casefold()].add(person)
    return {value for value in holders if value and len(holders[value]) > 1}


def _words(name: str) -> list[str]:
    """Return the words of a name without accents, the given name first."""
    decomposed = unicodedata.normalize("NFKD", name.partition("@")[0].casefold())
    plain = "".join(letter for letter in decomposed if not unicodedata.combining(letter))
    surname, _comma, given_name = plain.partition(",")
    return re.findall(r"[^\s,-]+", f"{given_name} {surname}")


def _has_similar(words: list[str], word: str) -> bool:
    return any(_are_similar(word, other) for other in words)


def _are_similar(word: str, other: str) -> bool:
    if word.startswith(other) or other.startswith(word):
        return True
    return word[0] == other[0] and SequenceMatcher(None, word, other).ratio() >= _SIMILAR
