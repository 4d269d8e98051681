"""Tell a removed student from those who remain.

A removed student's record is gone, so we cannot look up their names. But each row that a run has
read belongs to an account, and an account keeps all its names and ids. So a row that fits no
account is a removed student's.
"""

import re
import unicodedata
from collections import defaultdict
from collections.abc import Iterable

from labtools.common.words import plain
from labtools.grading.submissions import Student
from labtools.semester.inputs import identity
from labtools.semester.storage.record import Account, Semester

REMOVED = "a removed student"


class Census:
    """Knows the names of the record, and collects those that other files have beyond them."""

    def __init__(self, semester: Semester, at_start: Census | None = None) -> None:
        """`at_start` is this run's first census, if the run has entered its download since."""
        self._at_start = at_start
        self.removed: dict[str, set[str]] = {}  # each folder, with the names that its student had
        self.removed_words: set[str] = set()  # their folders, names, addresses and logins
        self._called: dict[str, list[Account]] = defaultdict(list)
        for account in semester:
            for word in _words(account):
                self._called[word].append(account)
        self._known_words = set(self._called)
        unread = _unread_folders(semester)
        self._folders = set(map(_key, [*semester.accounts, *unread]))
        step = semester.journal.last_step()
        self.was_interrupted = bool(step and not step.has_ended and not at_start)
        # Otherwise a row may belong to an account that is yet to be saved, adopted or restored.
        self._has_all_accounts = not (unread or self.was_interrupted)

    def spare(self, folders: Iterable[str]) -> None:
        """Let the students of these folders remain, although no account has such a name."""
        self._folders.update(map(_key, folders))

    def note_folder(self, folder: str, title: str = "", is_current: bool = False) -> None:
        """Note a student's folder that OUT has had.

        Args:
            is_current: the last complete run has listed it, and so has not merged it.
        """
        if self._at_start:  # This run may have merged it.
            is_current = folder in self._at_start.removed
        may_be_merged = self.was_interrupted or not is_current
        remains = _key(folder) in self._folders or (may_be_merged and self._is_merged(folder))
        if remains and folder not in self.removed:
            self.note_remaining([folder, title])
        else:
            self.removed.setdefault(folder, set()).add(title or folder)
            self.note_removed([folder, title])

    def note_remaining(self, words: Iterable[str]) -> None:
        self._known_words.update(map(_key, filter(None, words)))

    def note_removed(self, words: Iterable[str]) -> None:
        self.removed_words.update(filter(None, words))

    def is_removed_word(self, word: str) -> bool:
        """Tell whether a name, id or address stands only for a removed student."""
        if _key(word) in self._known_words:
            return False
        return self._has_all_accounts or word in self.removed_words

    def is_removed_student(self, student: Student, login: str = "") -> bool:
        """Tell whether a row of a class list is a removed student's, also if a namesake remains."""
        namesakes = self._accounts(student.name)
        if any(self._has_keys(account, student, login) for account in namesakes):
            return False
        if student.name in self.removed_words:
            return True
        # An account that was adopted from results.json has lost most of its names and ids.
        for word in student.name, student.id, student.email, student.email.partition("@")[0], login:
            if any(work.adopted for account in self._accounts(word) for work in account.works):
                return False
        return self._has_all_accounts

    def masked(self, text: str) -> str:
        """Return a message or a path without the names of removed students."""
        # A short number is more often a lab, a week or a mark.
        removed = {word for word in self.removed_words if not re.fullmatch(r"\d{1,3}", word)}
        if not any(word.casefold() in text.casefold() for word in removed):
            return text
        # The longest word matches first, so that "Ann Lee" stays if "Ann" is removed.
        kept = {word for word in (*self._known_words, REMOVED) if word in text}
        words = sorted(removed | kept, key=len, reverse=True)
        pattern = rf"(?i)(?<![^\W_])({'|'.join(map(re.escape, words))})(?![^\W_])"
        return re.sub(pattern, lambda hit: hit[0] if hit[0] in kept else REMOVED, text)

    def _accounts(self, word: str) -> list[Account]:
        return self._called.get(_key(word), [])

    def _is_merged(self, folder: str) -> bool:
        namesake = re.compile(rf"{re.escape(folder)} \(\d+\)")
        return any(not namesake.fullmatch(account.name) for account in self._accounts(folder))

    def _has_keys(self, account: Account, student: Student, login: str) -> bool:
        """Tell whether an account has had a row's id, address or login, if the row has any."""
        keys = [key for key in (student.id, student.email) if not identity.is_placeholder(key)]
        if any(account in self._accounts(key) for key in (*keys, login)):
            return True
        if keys or identity.is_placeholder(login):
            return not keys
        return bool(self._accounts(login))  # A corrected list has given the login to a classmate.


def _unread_folders(semester: Semester) -> set[str]:
    """Return the students who have only a results.json, or a record that this run has not read.

    Such a record is damaged, or has come back since the run began.
    """
    folders = {path.parent.name for path in semester.out.glob("*/results.json")}
    folders.update(path.stem for path in semester.folder.glob("*.json"))
    folders -= semester.accounts.keys()
    folders.update(path.stem for path in semester.damaged)
    folders.update(path.stem.rpartition(".")[0] for path in semester.folder.glob("*.damaged"))
    return folders


def _words(account: Account) -> set[str]:
    student = account.student
    words = {account.name, student.name, student.id, student.email, *account.aliases}
    for work in account.works:
        words.update((work.receipt.name, work.receipt.id, *work.receipt.group))
    return set(map(_key, words)) - {""}


def _key(word: str) -> str:
    """Return a word without what Excel or our own reports change in it."""
    word = " ".join(unicodedata.normalize("NFC", plain(word)).split())
    if word.isdigit():
        return word.lstrip("0") or "0"
    return word.casefold() if "@" in word else word
