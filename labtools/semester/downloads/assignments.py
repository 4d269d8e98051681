"""Tell which marks belong to the assignment of a Moodle worksheet.

A student has another id in each assignment, so a submission's id names its assignment.
One lab can be in several, as when it has a retake.
"""

from collections import Counter, defaultdict
from collections.abc import Container, Mapping

from labtools.catalog import LabId, label
from labtools.common.words import some
from labtools.semester.downloads.hand_ins import HandIn
from labtools.semester.inputs.class_lists import ClassList, Line
from labtools.semester.inputs.exports import MOODLE
from labtools.semester.storage.record import NOTHING, PROGRAMS, Account, Run, Semester, Work


class Assignment:
    """The submissions that were handed in under the ids of a worksheet."""

    def __init__(
        self, rows: list[tuple[Line, Account]], handed_in: Container[tuple[Work, str]]
    ) -> None:
        self._handed_in = handed_in
        self.samples: dict[LabId, Work] = {}  # of each of its labs, for the points that it has
        self._works: dict[Account, list[Work]] = {}
        for line, account in rows:
            own = [work for work in account.works if self._came_in(work, line)]
            own = [work for work in own if work.content != NOTHING or work.override.points]
            self._works[account] = own
            for work in own:
                self.samples[work.lab] = account.current[work.lab]
        self._retaken: set[LabId] = set()
        for line, account in rows:
            for lab in account.current:
                ids = _ids(account, lab)
                if ids and ids[0] != line.student.id:
                    self._retaken.add(lab)

    def labs(
        self, named: Mapping[str, list[LabId]], coming: Mapping[Account, set[LabId]] = {}
    ) -> set[LabId]:
        """Return the labs that were named for the class's download, or else those of most students.

        So the --labs of an appeal or of late work do not change the grades of the class.

        Args:
            named: by the key of each download, the labs of its --labs; the latest is last.
            coming: the labs that students hand in now, and that the record lacks so far.
        """
        students: Counter[str] = Counter()
        handed_in = []
        for account, works in self._works.items():
            students.update({work.download for work in works})
            recorded = {work.lab for work in works if work.content == PROGRAMS}
            handed_in.append(recorded | coming.get(account, set()))
        largest = max(reversed(list(named)), key=students.__getitem__, default="")
        if students[largest] > len(coming) and named[largest]:
            return set(named[largest])
        return _of_most(handed_in) or set(self.samples)

    def first_works(self, lab: LabId) -> list[Work]:
        """Return what each student has handed in here first."""
        works = []
        for own in self._works.values():
            works += [work for work in own if work.lab == lab and not work.is_empty][:1]
        return works

    def has(self, line: Line, account: Account, lab: LabId) -> bool:
        """Tell whether a student's mark in a lab belongs here.

        A submission without an id, such as an appeal's folder, belongs with the one before it.
        Points for a student who has handed in nothing belong to the lab's first assignment.
        """
        work = account.current[lab]
        if self._came_in(work, line):
            return True
        if ids := _ids(account, lab):
            return ids[-1] == line.student.id
        return work.content == NOTHING and lab not in self._retaken

    def _came_in(self, work: Work, line: Line) -> bool:
        # A submission that is handed in again unchanged keeps its first receipt.
        return work.receipt.id == line.student.id or (work, line.student.id) in self._handed_in


def _of_most(handed_in: list[set[LabId]]) -> set[LabId]:
    """Return the labs of more than half of those who have any, or else the commonest labs."""
    counts = Counter(lab for labs in handed_in for lab in labs)
    majority = sum(map(bool, handed_in)) // 2 + 1
    needed = min(majority, max(counts.values(), default=0))
    return {lab for lab, count in counts.items() if count >= needed}


def leave_out_strays(semester: Semester, run: Run, hand_ins: list[HandIn]) -> None:
    """Keep the labs out of a run that only a few students have put into Moodle's assignment."""
    sheet = run.class_list
    if not sheet or sheet.lms != MOODLE:
        return
    ids = {line.student.id for line in sheet.lines}
    uploads = []
    coming = defaultdict(set)
    for hand_in in hand_ins:
        members = [account for account, receipt in hand_in.members if receipt.id in ids]
        if members and hand_in.submission.lms == MOODLE:
            labs = hand_in.labs_with_programs - _from_other_assignments(hand_in)
            uploads.append((hand_in, labs))
            for account in members:
                coming[account].update(labs)
    rows = [(line, semester.accounts[line.account]) for line in sheet.lines]
    usual = Assignment(rows, ()).labs(run.named_labs, coming)
    strays = defaultdict(list)
    for hand_in, labs in uploads:
        if usual.intersection(hand_in.labs):
            for lab in labs - usual:
                strays[lab].append(hand_in.submission.name)
            hand_in.labs = [lab for lab in hand_in.labs if lab in usual]
    for lab, names in strays.items():
        run.notices.append(
            f"Lab {label(lab)} is not graded, since few students have handed it in: {some(names)}. "
            "If it belongs to this assignment, name all its labs with --labs"
        )


def _from_other_assignments(hand_in: HandIn) -> set[LabId]:
    """Return the labs that a submission has just as they came in to another assignment."""
    account, receipt = hand_in.members[0]
    labs = set()
    for lab, work in account.current.items():
        if work.receipt.id not in ("", receipt.id) and work.programs == hand_in.of(lab).programs:
            labs.add(lab)
    return labs


def labs_of_others(semester: Semester, sheet: ClassList | None) -> set[LabId]:
    """Return the labs that came through other assignments, if this one is known to have its own."""
    if not sheet or sheet.lms != MOODLE:
        return set()
    rows = [(line, semester.accounts[line.account]) for line in sheet.lines]
    own = set(Assignment(rows, ()).samples)
    assigned: set[LabId] = set()
    for _, account in rows:
        assigned.update(lab for lab in account.current if _ids(account, lab))
    return assigned - own if own else set()


def _ids(account: Account, lab: LabId) -> list[str]:
    return [work.receipt.id for work in account.works_on(lab) if work.receipt.id]
