"""The record of a semester: each student's submissions, and each mark that was ever given.

OUT/record has one file for each student, which is replaced in one step. So a run that is killed
leaves each student's record as it was before or after a change. Uploads and marks are only
added.
"""

import contextlib
import json
import re
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from labtools.catalog import LabId, labs_in_order
from labtools.common import system
from labtools.common.words import typed
from labtools.datatypes.results import VERSION, LabResult, Points, Test
from labtools.grading.marks import WHOLE_LAB, Mark, Override, Overrides
from labtools.grading.submissions import Student, Submission, Unusable
from labtools.grading.submissions.submission import Receipt
from labtools.grading.submissions.tables import Row
from labtools.semester.inputs.class_lists import ClassList
from labtools.semester.inputs.splitting import CLASS_FILES, Roster
from labtools.semester.storage.basis import (
    GRADER,
    KEPT,
    NEW_WORK,
    OVERRIDE,
    RUBRIC,
    SCORING,
    TASK,
    Basis,
    hashed,
    waives_same_rules,
)
from labtools.semester.storage.formats import accounts as migration
from labtools.semester.storage.history import Entry
from labtools.semester.storage.journal import Journal
from labtools.semester.storage.packed import pack

FORMAT = VERSION  # Raise it with any change of the stored fields; see migrations/.
STUDENT_FILES = "results.json", "report.md", "report.html"  # in each student's folder
FOLDER = "record"
NOTHING, STARTER, PROGRAMS = range(3)  # how much of a lab a submission has
NO_UPLOAD = "nothing"  # see `Work.is_empty`
_NEW_COMMAND = "new command"  # in a basis, in the place of a hash
_OPEN_GAP = re.compile(r'NotImplementedError(\("|: )milestone|TODO milestone .*\s+pass\b')


@dataclass
class OlderRows:
    """The rows of the overrides that a format up to 15 has recorded for a submission."""

    in_force: list[tuple[str | None, Row]]  # each with its file, if that is known
    overruled: list[Row] = field(default_factory=list)
    holding: list[Row] = field(default_factory=list)  # of earlier submissions


@dataclass(eq=False)
class Work:
    """What a student has handed in for one lab at one time, and what became of it."""

    receipt: Receipt
    result: LabResult
    content: int = NOTHING
    digest: str = ""  # of the lab's files
    upload: str = ""  # the digest of the whole submission
    sources: dict[str, str] = field(default_factory=dict)  # for the similarity report
    basis: Basis = field(default_factory=dict)  # of the result
    sandbox: str = ""  # what the sandbox lacked, if anything
    override: Override = field(default_factory=Override)  # Each run makes it anew from the rows.
    like: str = ""  # the submission that the teacher has been told it resembles
    comments_before_like: list[str] = field(default_factory=list)  # These do not explain it.
    adopted: bool = False  # it comes from an OUT without a record
    checks: str = ""  # that gave the result; see basis.checks
    download: str = ""  # the key of the saved download whose options it has
    programs: str = ""  # their digest; see programs.py
    # The digests of the programs that came in beside a new lab, and so did not replace it.
    passed_over: list[str] = field(default_factory=list)
    earlier_downloads: list[str] = field(default_factory=list)  # that `download` has named
    # These hold its mark; overrides/holds.py says how to release it.
    awaits_decision: bool = False  # A decision on an earlier submission may go for this one too.
    needs_run: bool = False  # The stored results do not tell the mark by today's options.
    has_other_total: bool = False  # In that case, today's rubric has other possible points.
    rival: str = ""  # another submission of this student in the same download
    older_rows: OlderRows | None = None  # until the upgrade; see migrations/older_rows.py
    # An LMS gets its share of its own rubric's points, and not of the class's; see migrations/.
    has_own_scale: bool = False

    @property
    def lab(self) -> LabId:
        return self.result.lab

    @property
    def progress(self) -> tuple[int, int]:
        """How much of the lab it has. Of two starters, that with fewer open gaps has more."""
        if self.content != STARTER:
            return self.content, 0
        return self.content, -sum(len(_OPEN_GAP.findall(text)) for text in self.sources.values())

    @property
    def tests(self) -> list[Test]:
        """The rubric of its result."""
        return [result.test for result in self.result.results]

    @property
    def is_empty(self) -> bool:
        """Whether it only stands for a lab that was not handed in, so that points can count."""
        return self.upload == NO_UPLOAD

    @property
    def has_points(self) -> bool:
        """Whether the teacher's points for the whole lab make its results irrelevant."""
        return WHOLE_LAB in self.override.points and not self.has_other_total

    @property
    def has_new_command(self) -> bool:
        """Whether a command has changed since the checks ran."""
        return self.basis.get(OVERRIDE) == _NEW_COMMAND

    def give(self, override: Override) -> None:
        if override.commands != self.override.commands and self.basis:
            self.basis = self.basis | {OVERRIDE: _NEW_COMMAND}
            self.needs_run = True
        self.override = override

    def mark(self) -> Mark:
        mark = Mark(self.result, self.override)
        is_in_doubt = bool(self.needs_run or self.rival) and not self.has_points
        mark.is_held = self.awaits_decision or is_in_doubt or not mark.judged
        return mark

    def hash_of_override(self) -> str:
        """Return how the history identifies its override."""
        override = self.override
        shares = [override.shares, override.adjust_share]
        return hashed(self.basis.get(OVERRIDE, ""), override, *(shares if any(shares) else []))


@dataclass(eq=False)
class Account:
    """A student's part of the record. `name` is that of the student's folder in OUT."""

    name: str
    student: Student
    lms: str = ""
    aliases: list[str] = field(default_factory=list)  # each name and id that the student has had
    works: list[Work] = field(default_factory=list)  # the last of each lab counts
    history: list[Entry] = field(default_factory=list)
    # Cell, grade and date of what a format up to 15 has exported; see migrations/.
    older_grades: list[tuple[str, Points, float]] = field(default_factory=list)
    pseudonym: str = ""  # what the LMS called the student before it revealed the names

    def works_on(self, lab: LabId) -> list[Work]:
        return [work for work in self.works if work.lab == lab]

    @property
    def current(self) -> dict[LabId, Work]:
        """The submission that counts for each lab."""
        last = {work.lab: work for work in self.works}
        return {lab: last[lab] for lab in labs_in_order(last)}

    def last_mark(self, lab: LabId) -> Entry | None:
        return next((entry for entry in reversed(self.history) if entry.lab == lab), None)

    def mark(self, lab: LabId) -> Mark:
        return self.works_on(lab)[-1].mark()

    def enter_marks(self) -> None:
        """Add each mark to the history that is new."""
        date = time.time()  # One date for all labs shows that they were graded together.
        for lab, work in self.current.items():
            mark = self.mark(lab)
            count = len(self.works_on(lab))
            if mark.judged:
                decided = work.hash_of_override()
                basis = {NEW_WORK: str(count), **work.basis, OVERRIDE: decided}
                release = work.result.release
                entry = Entry(lab, count, mark.score, mark.lab.most, date, basis, release=release)
                entry.comments = sorted(work.override.findings)
                self.enter(entry)

    def enter(self, entry: Entry) -> None:
        """Add a mark of the submission that counts, if new, with the causes that have changed."""
        last = self.last_mark(entry.lab)
        basis = entry.basis
        if last and (last.work, last.points, last.most) == (entry.work, entry.points, entry.most):
            last.basis = basis
            return
        if last:
            keys = (key for key in basis if key not in (KEPT, SCORING))
            causes = [key for key in keys if last.basis.get(key, basis[key]) != basis[key]]
            has_no_rows = self.current[entry.lab].override == Override()
            if NEW_WORK in causes and OVERRIDE in causes and has_no_rows:
                causes.remove(OVERRIDE)  # The rows are unchanged, but were for earlier work.
            if RUBRIC in causes and TASK in causes and waives_same_rules(last.basis, basis):
                causes.remove(TASK)  # One rubric may state the edition that the other implies.
            if KEPT in last.basis and KEPT not in basis and GRADER not in causes:
                causes.append(GRADER)
            if self.mark(entry.lab).state == "absent":
                causes.append("now absent")
            entry.before = last.points
            entry.reasons = causes or ["graded again"]
        self.history.append(entry)

    def as_submission(self) -> Submission:
        students = (self.student,) if self.student != Student(self.name) else ()
        submission = Submission(self.name, Path(self.name), students, self.lms)
        submission.receipts = {lab: work.receipt for lab, work in self.current.items()}
        submission.marked = {entry.lab: entry.date for entry in self.history}
        submission.also_known_as = tuple(self.aliases)
        return submission


@dataclass
class Run:
    """What the reports tell of this run, beside the record."""

    labs: list[LabId]  # of --labs
    are_labs_named: bool = False  # by --labs, in this run or in the download's last
    # By the key of each saved download: the labs that --labs has named for it.
    named_labs: dict[str, list[LabId]] = field(default_factory=dict)
    due: list[LabId] = field(default_factory=list)  # of its downloads
    class_list: ClassList | None = None
    command: str = ""  # as a line to paste
    resend: bool = False
    own_files: list[Path] = field(default_factory=list)  # the teacher's, which may lie in SUBS
    strays: list[str] = field(default_factory=list)
    notices: list[str] = field(default_factory=list)  # for review, about no one student
    doubts: list[tuple[str, str]] = field(default_factory=list)  # (account, why it is ungraded)
    facts: list[str] = field(default_factory=list)  # that need no decision
    left_out: str = ""  # a line on the labs of the rubric that are not graded
    # Each submission in SUBS that counts, with the id under which SUBS has it.
    handed_in: set[tuple[Work, str]] = field(default_factory=set)
    # These return the commands that give some submissions of one lab today's marks, or a new run.
    to_regrade: Callable[[list[Work]], list[str]] = lambda works: []
    to_run: Callable[[list[Work]], list[str]] = lambda works: []
    # By download and lab: the points of the class's rubric, if that download has another.
    out_of: dict[tuple[str, LabId], float] = field(default_factory=dict)
    remembered: set[str] = field(default_factory=set)  # the options that were not typed
    settings: list[str] = field(default_factory=list)  # lines on what is in force
    warnings: list[str] = field(default_factory=list)  # notices that also end the run's output


class Semester(contextlib.ExitStack):
    """The record in an OUT folder. Nothing is written before `save`."""

    def __init__(self, out: Path) -> None:
        super().__init__()
        self.out = out
        self.folder = out / FOLDER
        self.journal = Journal(out, self.folder / "undo")
        self.accounts: dict[str, Account] = {}
        self.damaged: list[Path] = []
        self.has_older_records = False  # Some files had an older format when they were read.
        self.to_regrade: set[str] = set()  # the students whose folders the teacher has deleted
        self._dropped: dict[str, Account | None] = {}
        self._restored: list[Path] = []
        self._saved: dict[str, int] = {}  # the `_state` of each account that is on the disk
        self._rubric_rows: dict[tuple[object, ...], Test] = {}
        self._is_locked = False

    def __enter__(self) -> Semester:
        with contextlib.ExitStack() as on_error:
            on_error.callback(self.close)
            if self.folder.is_dir():
                self._lock()
            if self.journal.is_undoing:
                command = typed(["grade", "--undo", self.out])
                raise Unusable(f"--undo was interrupted. To finish it, run:\n    {command}")
            for path in sorted(self.folder.glob("*.json")):
                self._read(path)
            on_error.pop_all()
        return self

    def __iter__(self) -> Iterator[Account]:
        return iter(list(self.accounts.values()))

    @property
    def labs(self) -> list[LabId]:
        return labs_in_order({work.lab for account in self for work in account.works})

    def last_graded(self, lab: LabId) -> list[Work]:
        """Return each student's last submission of a lab that has been graded."""
        works = []
        for account in self:
            graded = [work for work in account.works_on(lab) if work.basis]
            works += graded[-1:]
        return works

    def file_of(self, name: str) -> Path:
        return self.folder / f"{name}.json"

    def open_account(self, wanted: str, student: Student, lms: str) -> Account:
        """Add an account, under another name if this one is taken."""
        taken = {name.casefold() for name in (*self.accounts, *self._dropped, *CLASS_FILES)}
        name = wanted
        count = 1
        while name.casefold() in taken:
            count += 1
            name = f"{wanted} ({count})"
        self.accounts[name] = Account(name, student, lms)
        return self.accounts[name]

    def drop(self, name: str) -> None:
        """Let the next save remove a folder and its account, which was merged into others."""
        self._dropped[name] = self.accounts.pop(name, None)

    def restore(self, account: Account, path: Path) -> None:
        """Enter an account that was set aside in a file, which the next save removes."""
        self._dropped.pop(account.name, None)
        if account.name.casefold() in map(str.casefold, self.accounts):  # It is a namesake's now.
            account.name = self.open_account(account.name, account.student, account.lms).name
        self.accounts[account.name] = account
        self.to_regrade.discard(account.name)
        self._restored.append(path)

    def roster(self) -> Roster:
        return Roster({name: self.accounts[name].as_submission() for name in sorted(self.accounts)})

    def graded(self) -> dict[str, list[LabResult]]:
        results = {}
        for name, account in sorted(self.accounts.items()):
            results[name] = [work.result for work in account.current.values()]
        return results

    def overrides(self) -> Overrides:
        """Return the overrides of the submissions that count."""
        return overrides_of(self)

    def claim(self) -> None:
        """Lock a new OUT before the first write; raise Unusable if another run was first."""
        # A new OUT is not locked on entry, so that a run with a mistake leaves no folder behind.
        if not self._is_locked:
            self._lock()
            if any(self.folder.glob("*.json")):
                raise Unusable(f"another run has written to {self.out}: repeat this command")

    def save(self, *accounts: Account) -> None:
        """Enter the new marks of these accounts, or of all, and write them to the disk."""
        self.claim()
        while self.damaged and not accounts:
            path = self.damaged.pop()
            aside = path.with_name(f"{path.stem}.{time.time_ns()}.damaged")
            self.journal.store(aside, path.read_bytes())
            self.journal.remove(path)
        # A dropped account must stay on the disk until all that it was merged into are saved.
        for account in filter(None, self._dropped.values()):
            self._write(account)
        for account in accounts or self:
            account.enter_marks()
            self._write(account)
        while self._dropped and not accounts:
            name, _ = self._dropped.popitem()
            self._remove(name)
        while self._restored and not accounts:
            self.journal.remove(self._restored.pop(0))

    def remove_reports(self, name: str) -> None:
        for file in STUDENT_FILES:
            self.journal.remove(self.out / name / file)
        with contextlib.suppress(OSError):  # the teacher has put a file there
            (self.out / name).rmdir()

    def _remove(self, name: str) -> None:
        path = self.file_of(name)
        # On Windows and macOS, Ann.json is also ann.json, and ann may be the merged account.
        namesakes = [other for other in self.accounts if other.lower() == name.lower()]
        alike = map(self.file_of, namesakes)
        if path.exists() and any(map(path.samefile, alike)):
            return
        self.remove_reports(name)
        self.journal.remove(path)
        self._saved.pop(name, None)

    def _write(self, account: Account) -> None:
        state = _state(account)
        if self._saved.get(account.name) != state:
            text = json.dumps({"format": FORMAT} | msgspec.to_builtins(account))
            self.journal.store(self.file_of(account.name), text)
            self._saved[account.name] = state

    def _lock(self) -> None:
        self.enter_context(locked(self.out))
        self._is_locked = True

    def _compact(self, lab: LabResult) -> None:
        """Let recorded results take little memory. A class has the same few rows of the rubric."""
        for result in lab.results:
            cells = tuple(vars(result.test).values())
            result.test = self._rubric_rows.setdefault(cells, result.test)
        lab.results = list(map(pack, lab.results))

    def _read(self, path: Path) -> None:
        account = read_account(path)
        if not account:
            self.damaged.append(path)
            return
        for work in account.works:
            self._compact(work.result)
        self.accounts[account.name] = account
        if _has_today_s_format(path):
            self._saved[path.stem] = _state(account)
        else:
            self.has_older_records = True
        if not (self.out / account.name).exists():
            self.to_regrade.add(account.name)


def overrides_of(accounts: Iterable[Account]) -> Overrides:
    overrides = Overrides()
    for account in accounts:
        for lab, work in account.current.items():
            overrides.labs[account.name, lab] = work.override
            if work.mark().is_held:
                overrides.held.add((account.name, lab))
    return overrides


@contextlib.contextmanager
def locked(out: Path) -> Iterator[None]:
    """Keep other runs away from OUT; raise Unusable if one is at work there."""
    (out / FOLDER).mkdir(parents=True, exist_ok=True)
    with (out / FOLDER / "lock").open("ab") as file:
        try:
            system.lock_byte(file, 0)
        except BlockingIOError, PermissionError:
            raise Unusable(f"another run is writing to {out}: wait until it ends") from None
        yield


def _has_today_s_format(path: Path) -> bool:
    start = f'{{"format": {FORMAT},'.encode()
    with path.open("rb") as file:
        return file.read(len(start)) == start


def _state(account: Account) -> int:
    """Return a hash that changes with anything in an account, without unpacking its results."""

    def in_brief(part: object) -> object:
        if isinstance(part, bytes):
            return hash(part)
        values = tuple(vars(part).values())
        return hash(values) if isinstance(part, Test) else values

    return hash(json.dumps(account, default=in_brief))


def read_account(path: Path) -> Account | None:
    """Return the account in a file, or None if that is damaged; raise Unusable if it is too new."""
    try:
        stored = json.loads(path.read_bytes())
        format_number = stored.pop("format")
        if format_number > FORMAT:
            raise Unusable(f"{path} is from a newer grader: update, or give another folder")
        if format_number < FORMAT:
            migration.upgrade(stored, format_number)
        return msgspec.convert(stored, Account, strict=False)
    except ValueError, LookupError, TypeError, AttributeError:
        return None
