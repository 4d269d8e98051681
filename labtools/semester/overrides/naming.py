"""Tell which student or group the teacher means by a word in the overrides or the map."""

import difflib
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass

from labtools.catalog import LabId, label
from labtools.grading.submissions.submission import Receipt, Submission
from labtools.semester.inputs.exports import in_moodle_download
from labtools.semester.inputs.splitting import Roster


@dataclass(frozen=True)
class _Party:
    """A student, or a group that has handed in a lab."""

    members: tuple[str, ...]  # by their folders in OUT
    names: tuple[str, ...]
    other_words: tuple[str, ...]  # such as ids, email addresses and earlier names
    is_group: bool = False

    def is_named(self, word: str) -> bool:
        return word in self.names

    def is_named_alike(self, word: str) -> bool:
        spellings = {_as_typed(word)}
        if self.is_group:
            spellings.add(_as_typed(in_moodle_download(word)))
        return not spellings.isdisjoint(map(_as_typed, self.names))

    def is_known_as(self, word: str) -> bool:
        return _as_typed(word) in map(_as_typed, self.other_words)


class Names:
    """The words for the students and groups of a class.

    Args:
        listed_groups: the names of groups that may have handed in nothing so far.
    """

    def __init__(self, roster: Roster, listed_groups: Iterable[str] = ()) -> None:
        self._group_names = set(listed_groups)
        for submission in roster.submissions.values():
            for receipt in submission.receipts.values():
                self._group_names.update(receipt.group_names)
        self._roster = roster
        self._students = list(map(_student, roster.submissions.values()))
        self._groups: dict[LabId, list[_Party]] = {}

    def students(self, word: str, lab: LabId) -> list[str]:
        """Return the folders of those whom a word means; raise ValueError if that is unclear."""
        fitting = self._fitting(word, lab)
        is_named = any(party.is_named_alike(word) for party in fitting)
        if word in self._group_names and self._groups[lab] and not is_named:
            raise ValueError(
                f"the group {word} has not handed in lab {label(lab)}: write a row for each member"
            )
        if not fitting:
            words = {word for party in self._parties(lab) for word in party.names}
            words.update(word for party in self._students for word in party.other_words)
            close = difflib.get_close_matches(word, words, 1)
            hint = f" (did you mean {close[0]}?)" if close else ""
            raise ValueError(f"it names no submission: {word}{hint}")
        if len(fitting) == 1:
            return list(fitting[0].members)
        clear_words = [self._clear_word(party, lab) for party in fitting]
        for party, clear_word in zip(fitting, clear_words, strict=True):
            if not clear_word and party.members == (word,):  # This student has no other name.
                return [word]
        choices = ", ".join(filter(None, clear_words))
        raise ValueError(f"{word} fits several submissions: write one of {choices}")

    def is_group(self, word: str, lab: LabId) -> bool:
        return all(party.is_group for party in self._fitting(word, lab))

    def group_of(self, folder: str, lab: LabId) -> list[str]:
        """Return the members of the group in which a student has handed in a lab."""
        groups = (party for party in self._parties(lab) if party.is_group)
        return next((list(group.members) for group in groups if folder in group.members), [])

    def _fitting(self, word: str, lab: LabId) -> list[_Party]:
        """Return those with exactly this name, or else a name like it, or else such an id."""
        for fits in _Party.is_named, _Party.is_named_alike, _Party.is_known_as:
            by_members = {party.members: party for party in self._parties(lab) if fits(party, word)}
            if by_members:
                return list(by_members.values())
        return []

    def _clear_word(self, party: _Party, lab: LabId) -> str:
        """Return a word that means only this student or group, if there is one."""
        for word in *sorted(party.names, key=len), *party.other_words:
            if [other.members for other in self._fitting(word, lab)] == [party.members]:
                return word
        return ""

    def _parties(self, lab: LabId) -> list[_Party]:
        if lab not in self._groups:
            self._groups[lab] = _groups(self._roster, lab)
        return self._students + self._groups[lab]


def _student(submission: Submission) -> _Party:
    names = submission.name, submission.title
    emails = [student.email for student in submission.students if student.email]
    return _Party((submission.name,), names, (*emails, *sorted(submission.aliases())))


def _groups(roster: Roster, lab: LabId) -> list[_Party]:
    """Return the groups that have handed in a lab."""
    receipts: dict[str, dict[str, Receipt]] = defaultdict(dict)  # by group and member
    for folder, submission in roster.submissions.items():
        receipt = submission.receipts.get(lab, Receipt())
        if receipt.group:
            receipts[receipt.group[0]][folder] = receipt
    groups = []
    for by_member in receipts.values():
        names = dict.fromkeys(name for own in by_member.values() for name in own.group_names)
        words = {word for own in by_member.values() for word in own.group if word}
        groups.append(_Party(tuple(by_member), tuple(names), tuple(sorted(words)), is_group=True))
    return groups


def _as_typed(word: str) -> str:
    """Return a name with plain blanks, or an id without the leading zeros that Excel drops."""
    return word.lstrip("0") if word.isdigit() else " ".join(word.split())
