"""Tell which student or group the teacher means by a word in the overrides or the map."""

import difflib
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass

from labtools.catalog import LabId, label
from labtools.grading.submissions.submission import Receipt, Submission
from labtools.semester.inputs.exports import in_moodle_download
from labtools.semester.inputs.splitting import Roster
from labtools.semester.storage.record import Semester

_Handed = tuple[str, LabId, Receipt]  # with the student's folder in OUT


@dataclass(frozen=True)
class _Party:
    """A student, or a group that has handed in a lab."""

    members: tuple[str, ...]  # by their folders in OUT
    names: tuple[str, ...]
    other_words: tuple[str, ...]  # such as ids, email addresses and earlier names
    group: str = ""  # its title

    def is_named(self, word: str) -> bool:
        return word in self.names

    def is_named_alike(self, word: str) -> bool:
        spellings = {_as_typed(word)}
        if self.group:
            spellings.add(_as_typed(in_moodle_download(word)))
        return not spellings.isdisjoint(map(_as_typed, self.names))

    def is_known_as(self, word: str) -> bool:
        return _as_typed(word) in map(_as_typed, self.other_words)


class Names:
    """The words for the students and groups of a class.

    Args:
        listed_groups: the names of groups that may have handed in nothing so far.
        earlier: the receipts of submissions that later ones have replaced.
    """

    def __init__(
        self, roster: Roster, listed_groups: Iterable[str] = (), earlier: Iterable[_Handed] = ()
    ) -> None:
        self._receipts = list(earlier)
        for folder, submission in roster.submissions.items():
            self._receipts += [(folder, *item) for item in submission.receipts.items()]
        self._group_names = set(listed_groups)
        for _, _, receipt in self._receipts:
            self._group_names.update(receipt.group_names)
        self._fits: dict[tuple[str, LabId], list[_Party]] = {}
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

    def group(self, word: str, lab: LabId) -> str:
        """Return the title of the group that a word means; nothing if it means a student."""
        fitting = self._fitting(word, lab)
        return fitting[0].group if len(fitting) == 1 else ""

    def word_for(self, folder: str, lab: LabId) -> str:
        """Return a word that means only this student."""
        [student] = [party for party in self._students if party.members == (folder,)]
        return self._clear_word(student, lab) or folder

    def _fitting(self, word: str, lab: LabId) -> list[_Party]:
        if (word, lab) not in self._fits:
            self._fits[word, lab] = self._search(word, lab)
        return self._fits[word, lab]

    def _search(self, word: str, lab: LabId) -> list[_Party]:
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
            self._groups[lab] = _groups(self._receipts, lab)
        return self._students + self._groups[lab]


def _student(submission: Submission) -> _Party:
    names = submission.name, submission.title
    emails = [student.email for student in submission.students if student.email]
    return _Party((submission.name,), names, (*emails, *sorted(submission.aliases())))


def _groups(receipts: list[_Handed], lab: LabId) -> list[_Party]:
    """Return the groups that have handed in a lab."""
    by_title = defaultdict(list)
    for folder, own_lab, receipt in receipts:
        if own_lab == lab and receipt.group:
            by_title[group_of(receipt)].append((folder, receipt))
    groups = []
    for title, handed in by_title.items():
        members = sorted({folder for folder, _ in handed})
        names = dict.fromkeys(name for _, receipt in handed for name in receipt.group_names)
        words = {word for _, receipt in handed for word in receipt.group if word}
        groups.append(_Party(tuple(members), tuple(names), tuple(sorted(words)), title))
    return groups


def group_of(receipt: Receipt) -> str:
    """Return the title of a submission's group, if any. Its folder may have other names."""
    return receipt.group[1] if receipt.group else ""


def of_semester(semester: Semester, listed_groups: Iterable[str]) -> Names:
    """Return the words for all who have handed in anything. A row may be for any submission."""
    works = ((account, work) for account in semester for work in account.works)
    receipts = [(account.name, work.lab, work.receipt) for account, work in works]
    return Names(semester.roster(), listed_groups, receipts)


def _as_typed(word: str) -> str:
    """Return a name with plain blanks, or an id without the leading zeros that Excel drops."""
    return word.lstrip("0") if word.isdigit() else " ".join(word.split())
