"""Find the accounts of a submission's students.

Canvas and Gradescope give a student one id for the semester. Moodle gives a new one in each
assignment, so only the worksheet's email address, or else the name, joins the weeks. In a group
assignment, Moodle's file names look the same but have the group's name and id.
"""

import copy
import re
from collections import Counter, defaultdict
from collections.abc import Collection
from dataclasses import replace
from itertools import product

from labtools.catalog import LabId
from labtools.datatypes.files import portable
from labtools.grading.submissions import Student, Submission, Unusable
from labtools.grading.submissions.submission import Receipt
from labtools.semester.inputs import identity
from labtools.semester.inputs.class_lists import ClassList, Line
from labtools.semester.inputs.exports import ANONYMOUS_IN_CANVAS, CANVAS, GRADESCOPE, MOODLE
from labtools.semester.inputs.identity import letters
from labtools.semester.storage.record import PROGRAMS, Account, Semester
from labtools.semester.students.group_names import lines_of_group

_GROUP = re.compile(
    r"(?i)(?<![^\W\d])(group|team|gruppe|groupe|équipe|grupp?o|equipo|groep|группа|команда)"
    r"(?![^\W\d])"
)
Members = list[tuple[Account, Receipt]]


class Directory:
    """Finds accounts, and opens those that are missing."""

    def __init__(self, semester: Semester, class_list: ClassList | None = None) -> None:
        self._semester = semester
        self._list = class_list
        self._lines = class_list.lines if class_list else []
        self._listed = Counter(line.student.name for line in self._lines)
        self._called = defaultdict(list)
        for line in self._lines:
            for word in _words(line):
                self._called[word].append(line)
        self._of_groups: set[str] = set()  # folders of groups, whose names also fit a student
        self._shared = identity.shared_values(line.student for line in self._lines)
        self._namesakes = {name for name in self._listed if self._listed[name] > 1}

    def of_download(self, download: list[Submission], labs: Collection[LabId]) -> list[Members]:
        """Return the students of each submission, each with a receipt of their own."""
        students = _students_from(MOODLE, download)
        has_groups = any(_GROUP.search(student.name) for student in students)
        names = Counter(student.name for student in set(students))
        namesakes = {name for name in names if names[name] > 1}
        # Only Gradescope's downloads have values that a person has typed.
        self._shared |= identity.shared_values(_students_from(GRADESCOPE, download))
        folders = [submission.name for submission in download if not submission.lms]
        self._of_groups = self._folders_of_groups(folders)
        return [self._members(submission, labs, namesakes, has_groups) for submission in download]

    def _folders_of_groups(self, folders: list[str]) -> set[str]:
        """Return those folders of groups that also fit a student, as 7 fits a group and an id.

        The download's other folders decide; raise Unusable if they do not.
        """
        if not self._list or self._list.lms:
            return set()
        members = defaultdict(list)
        for line in self._lines:
            for group in line.groups:
                members[group].append(line)
        students = {name: self._line_of(Student(name), "") for name in folders}
        of_students = {name for name, line in students.items() if line}
        of_groups = {name for name in folders if members.get(name) not in (None, [students[name]])}
        unclear = of_students & of_groups
        has_students = bool(of_students - unclear)
        has_groups = bool(of_groups - unclear)
        if unclear and has_students == has_groups:
            raise Unusable(
                f"the folder {min(unclear)} fits both a group and a student in "
                f"{self._list.path.name}: name it after the student's name or email address, or "
                "rename the group in both places"
            )
        return unclear if has_groups else set()

    def of_line(self, line: Line) -> Account:
        """Return the account of a row in the class list."""
        assert self._list
        if line.account not in self._semester.accounts:
            student = line.student
            lms = self._list.lms
            account = self._known(line, self._list.lms)
            name = line.identifier if _is_anonymous(student, [line.identifier]) else student.name
            account = account or self._semester.open_account(portable(name), student, lms)
            self._enrol(account, line)
        return self._semester.accounts[line.account]

    def _known(self, line: Line, lms: str) -> Account | None:
        student = line.student
        account = self._by_key(student, lms)
        if account or student.name in self._namesakes:
            return account
        # A row that has nothing but a name such as "Na" can only be found by that name.
        if identity.means_nothing(student.name) and (student.id or student.email or line.login):
            return None
        account = self._by_name(student, lms)
        return None if account and self._is_another(account, line) else account

    def _is_another(self, account: Account, line: Line) -> bool:
        """Tell whether an account is that of another person than a row's student."""
        assert self._list
        student = line.student
        rows = (other for other in self._lines if other.account == account.name)
        if any(other.student != student for other in rows):
            return True
        return self._has_other_id(account, student, self._list.lms)

    def _members(
        self, submission: Submission, labs: Collection[LabId], namesakes: set[str], has_groups: bool
    ) -> Members:
        lms = submission.lms
        name = submission.receipt.name if lms else submission.name  # the same in each download
        if len(submission.students) > 1:
            members = [self._individual(student, lms, "", labs) for student in submission.students]
            return self._group(submission, name, members)
        student = next(iter(submission.students), Student(name))
        has_no_id = False
        if name in self._of_groups or not self._line_of(student, lms):
            members = self._listed_group(submission) or self._known_group(name, labs)
            if members:
                return self._group(submission, name, members)
            has_no_id = has_groups if lms == MOODLE else student.name == ANONYMOUS_IN_CANVAS
        account, id_ = self._individual(student, lms, name, labs, student.name in namesakes)
        add_aliases(account, (submission.aliases() - {submission.path.name}) | {name})
        receipt = replace(submission.receipt, lms=account.lms, id="" if has_no_id else id_)
        return [(account, receipt)]

    def _individual(
        self,
        student: Student,
        lms: str,
        name: str,
        labs: Collection[LabId],
        is_common: bool = False,
    ) -> tuple[Account, str]:
        """Return a student's account, and the id under which the LMS takes this mark.

        Args:
            name: of the submission, if it is this student's alone.
            is_common: another student of the download has the same name.
        """
        line = self._line_of(student, lms)
        account = self._by_key(student, lms)
        if line and self._list:
            account = self._by_key(line.student, self._list.lms) or account
        email = line.student.email if line else student.email
        if not account:
            account = self._by_submission(name, email)
            if not (account or is_common or lms == CANVAS or student.name in self._namesakes):
                new_labs = labs if lms == MOODLE else ()
                account = self._by_name(replace(student, email=email), lms, new_labs)
            # A newcomer's folder may have the name of one that another student has handed in.
            if account and line and not lms and self._is_another(account, line):
                account = None
        if line and self._list and not (account or is_common or self._list.lms):
            account = self._of_listed_name(line, lms, labs)
        listed = self._semester.accounts.get(line.account if line else "")
        if listed and not (is_common or lms == listed.lms == CANVAS):
            account = account or listed
        account = account or self._semester.open_account(
            name or portable(student.name), student, lms
        )
        if lms == MOODLE or (lms == CANVAS and account.lms != CANVAS) or (lms and not account.lms):
            _update(account, student, lms)
        if line:
            self._enrol(account, line)
        is_own = lms == MOODLE or account.lms != MOODLE or (line and self._list and self._list.lms)
        return account, account.student.id if is_own else ""

    def _of_listed_name(self, line: Line, lms: str, labs: Collection[LabId]) -> Account | None:
        """Return the account from an earlier run that only its name in the class list finds."""
        known = self._known(line, "")
        if not (known and known.lms and lms):
            return known
        # The id in any other LMS would have found it.
        return self._by_name(line.student, lms, labs) if lms == MOODLE else None

    def _enrol(self, account: Account, line: Line) -> None:
        assert self._list
        line.account = account.name
        _update(account, line.student, self._list.lms)
        add_aliases(account, {*line.aliases, line.identifier})
        if line.student.email.casefold() in self._shared:
            # The record must still know that two had it when one of them gets another address.
            add_aliases(account, {line.student.email.casefold()})

    def _group(
        self,
        submission: Submission,
        name: str,
        members: list[tuple[Account, str]],
        team: tuple[str, ...] = (),
    ) -> Members:
        """Return a group's members. If it was recorded as one student, they inherit that account.

        Args:
            team: the group's names, if the folder is called otherwise. They outlast the roster.
        """
        accounts = [account for account, _ in members]
        words: tuple[str, ...] = (name, submission.title)
        if len(submission.students) < 2:
            words += (submission.ids,)
        if not submission.lms:
            if team:
                words = (name, *team)
            else:
                known = (work.receipt.group for account in accounts for work in account.works)
                words = next((group for group in known if name in group[:1]), words)
        stand_in = self._semester.accounts.get(name)
        if stand_in and stand_in not in accounts and not stand_in.student.email:
            for account in accounts:
                _take_over(account, stand_in, words)
            self._semester.drop(stand_in.name)
        return [
            (account, replace(submission.receipt, id=id_, group=words)) for account, id_ in members
        ]

    def _listed_group(self, submission: Submission) -> list[tuple[Account, str]]:
        if not self._list or self._list.lms not in ("", submission.lms):
            return []
        lines = lines_of_group(self._lines, submission.title, submission.lms)
        has_ids = bool(self._list.lms)
        return [(self.of_line(line), line.student.id if has_ids else "") for line in lines]

    def _known_group(self, name: str, labs: Collection[LabId]) -> list[tuple[Account, str]]:
        """Return the members that a group had last. Their ids in this assignment are not known."""
        members = []
        former = []
        for account in self._semester:
            works = [work for work in account.works if work.lab in labs]
            latest = (works or account.works)[-1:]
            if any(name in work.receipt.group_names for work in latest):
                members.append((account, ""))
            elif any(name in work.receipt.group_names for work in works):
                former.append((account, ""))
        return members or former

    def _line_of(self, student: Student, lms: str) -> Line | None:
        """Return a student's row in the class list, if exactly one fits."""
        if self._list and lms and self._list.lms == lms:
            fitting = [line for line in self._lines if line.student.id == student.id]
            if lms == MOODLE:  # a group can have the id of a participant
                fitting = [line for line in fitting if _is_named(line, student.name)]
        else:
            id_ = student.id if lms == GRADESCOPE else ""
            keys = filter(self._is_unique_key, (student.email, id_))
            words = *keys, student.name
            found = map(self._lines_called, words)
            fitting = next(filter(None, found), [])
        return fitting[0] if len(fitting) == 1 else None

    def _lines_called(self, word: str) -> list[Line]:
        """Return the rows that have exactly this name or key, or else one like it."""
        alike = self._called.get(letters(word), [])
        return [line for line in alike if word in (line.student.name, *line.keys)] or alike

    def _by_key(self, student: Student, lms: str) -> Account | None:
        """Return the account with a student's email address or id, if that names one person."""
        has_id = not identity.is_placeholder(student.id)
        for account in self._semester:
            known = account.student
            has_email = student.email and student.email.casefold() == known.email.casefold()
            if has_email and self._shows_same_person(student.email, account, student, lms):
                return account
            if student.id and account.lms == lms and lms != MOODLE:
                has_same_id = student.id == known.id
                if has_same_id and self._shows_same_person(student.id, account, student, lms):
                    return account
            elif has_id and student.id in account.aliases and student.name in account.aliases:
                return account
        return None

    def _shows_same_person(self, key: str, account: Account, student: Student, lms: str) -> bool:
        """Tell whether an id or email address that both have shows that they are one person."""
        known = account.student
        if lms == CANVAS:  # Canvas makes its ids itself.
            return True
        has_other_email = self._has_other_email(account, student.email)
        has_other_id = self._has_other_id(account, student, lms)
        is_same_name = letters(known.name) == letters(student.name)
        if not self._is_unique_key(key):
            is_only_one = student.name not in self._namesakes
            return is_same_name and is_only_one and not (has_other_id or has_other_email)
        if is_same_name:
            return True
        if known.name in self._listed and student.name in self._listed:
            return False  # The key has passed to another student.
        if has_other_id or identity.is_free_text(key):
            return identity.names_agree(known.name, student.name)
        # A new surname often comes with a new address, but the rest of the name stays.
        if has_other_email:
            return identity.names_overlap(known.name, student.name)
        return True

    def _is_unique_key(self, key: str) -> bool:
        """Tell whether an id or email address is no placeholder, and only one person has had it."""
        folded = key.casefold()
        if identity.is_placeholder(key) or folded in self._shared:
            return False
        holders = [account for account in self._semester if _has_had(account, folded)]
        return len({letters(account.student.name) for account in holders}) < 2

    def _has_other_email(self, account: Account, email: str) -> bool:
        known = account.student.email
        return (
            identity.differ(known, email)
            and self._is_unique_key(known)
            and self._is_unique_key(email)
        )

    def _has_other_id(self, account: Account, student: Student, lms: str) -> bool:
        known = account.student.id
        if account.lms != lms or lms == MOODLE or not identity.differ(known, student.id):
            return False
        return lms == CANVAS or (self._is_unique_key(known) and self._is_unique_key(student.id))

    def _by_submission(self, name: str, email: str) -> Account | None:
        """Return the account that has had a submission of this name."""
        fitting = [account for account in self._semester if name == account.name]
        fitting = fitting or [account for account in self._semester if name in account.aliases]
        if len(fitting) != 1 or self._has_other_email(fitting[0], email):
            return None
        return fitting[0]

    def _by_name(self, student: Student, lms: str, labs: Collection[LabId] = ()) -> Account | None:
        """Return the only account with a student's name, unless it has these labs already."""
        fitting = [account for account in self._semester if account.student.name == student.name]
        if len(fitting) != 1 or self._has_other_email(fitting[0], student.email):
            return None
        [known] = fitting
        if self._has_other_id(known, student, lms):
            return None
        done = {work.lab for work in known.works if work.content == PROGRAMS and work.receipt.id}
        return None if labs and done.issuperset(labs) else known


def _students_from(lms: str, download: list[Submission]) -> list[Student]:
    """Return the students of those submissions that came through an LMS."""
    students: list[Student] = []
    for submission in download:
        if submission.lms == lms:
            students += submission.students
    return students


def doubles(semester: Semester, class_list: ClassList | None) -> list[tuple[Account, ...]]:
    """Return the sets of accounts that share a name, login or id, and may be one student's."""
    lines = class_list.lines if class_list else []
    listed = {line.account for line in lines}
    called = defaultdict(list)
    for account in semester:
        if _is_anonymous(account.student, account.aliases):
            continue
        ids = [account.student.id] if account.lms != MOODLE else []
        logins = [alias for alias in account.aliases if alias.startswith("@")]
        keys = [key for key in ids + logins if not identity.is_placeholder(key)]
        student = account.student
        if identity.is_placeholder(student.email):
            student = replace(student, email="")
        for word in sorted(_words(Line(student, [], keys=keys))):
            called[word].append(account)

    def may_be_one(one: Account, other: Account) -> bool:
        if one is other or {one.name, other.name} <= listed:
            return False
        return not _are_different_students(one, other)

    def has_double(account: Account, alike: list[Account]) -> bool:
        return any(may_be_one(account, other) for other in alike)

    found = []
    for alike in called.values():
        suspects = tuple(account for account in alike if has_double(account, alike))
        if suspects:
            found.append(suspects)
    return list(dict.fromkeys(found))


def _is_anonymous(student: Student, identifiers: list[str]) -> bool:
    """Tell whether Moodle has given a student no other name than the one in the identifier."""
    spellings = f"{student.name} {student.id}", f"{student.name}{student.id}"
    return bool(student.id) and any(spelling in identifiers for spelling in spellings)


def listed_names(semester: Semester) -> dict[Account, str]:
    """Return the students' names that are more than the name of a folder or of Canvas's file."""
    names = {}
    for account in semester:
        has_login = any(alias.startswith("@") for alias in account.aliases)
        has_key = has_login or account.student.id or account.student.email
        if account.works and has_key and account.lms != CANVAS:
            names[account] = account.student.name
    return names


def renamings(names_before: dict[Account, str]) -> list[str]:
    """Return a line for each student whose name has changed by more than a correction."""
    return [
        f"{account.student.name} has the id, email address or login that {before} had, and so "
        f"gets the marks in {account.name}. If they are two students, {removal(account)}, and "
        "give the earlier assignments again. If the roster was the wrong one, use --undo instead"
        for account, before in names_before.items()
        if not identity.names_agree(before, account.student.name)
    ]


def removal(account: Account) -> str:
    return f"delete {account.name} and record/{account.name}.json in OUT"


def _are_different_students(one: Account, other: Account) -> bool:
    """Tell whether an LMS has given two accounts different ids, or one download had both."""
    # An id in a teacher's own list may have been corrected.
    has_lasting_ids = one.lms == other.lms and one.lms in (CANVAS, GRADESCOPE)
    if has_lasting_ids and identity.differ(one.student.id, other.student.id):
        return True
    for work, other_work in product(one.works, other.works):
        first = work.receipt
        second = other_work.receipt
        if work.lab == other_work.lab and first.place == second.place != "":
            has_two_ids = len({first.id, second.id} - {""}) == 2
            if first.date == second.date or has_two_ids:
                return True
    return False


def _update(account: Account, student: Student, lms: str) -> None:
    add_aliases(account, {student.name, student.id})
    if account.pseudonym and letters(student.name) == letters(account.pseudonym):
        return  # The anonymous download is graded again.
    if account.lms and not lms:  # a class list has the school's ids, and the LMS needs its own
        student = replace(student, id=account.student.id)
    if identity.is_placeholder(student.email):
        student = replace(student, email=account.student.email or student.email)
    account.student = student
    account.lms = lms or account.lms


def add_aliases(account: Account, words: set[str]) -> None:
    account.aliases = sorted({*account.aliases, *words} - {""})


def _take_over(account: Account, stand_in: Account, words: tuple[str, ...]) -> None:
    for lab in stand_in.current.keys() - account.current.keys():
        works = copy.deepcopy(stand_in.works_on(lab))
        for work in works:
            work.receipt = replace(work.receipt, id="", group=words)
        account.works += works
        account.history += [copy.deepcopy(entry) for entry in stand_in.history if entry.lab == lab]


def _has_had(account: Account, key: str) -> bool:
    """Tell whether a student has or has had an id or email address, given in lower case."""
    if "@" in key:
        return key == account.student.email.casefold() or key in account.aliases
    # Moodle's and Canvas's own numbers may equal a school's id by chance.
    own_id = "" if account.lms in (MOODLE, CANVAS) else account.student.id
    return key in (own_id.casefold(), account.student.email.casefold())


def _words(line: Line) -> set[str]:
    """Return what a teacher's folder, or another system, may call a student."""
    student = line.student
    parts = student.name.split(", ") if ", " in student.name else student.name.rsplit(" ", 1)
    names = student.name, " ".join(reversed(parts))
    words = *names, *line.keys, line.identifier, student.email, student.email.partition("@")[0]
    return set(map(letters, words)) - {""}


def _is_named(line: Line, name: str) -> bool:
    """Tell whether a name in Moodle's download is that of a row in its worksheet."""
    listed = line.student.name
    # Excel's plain "CSV" has "?" for a letter outside its code page. Saving as UTF-8 keeps it.
    shapes = {re.sub(r"[^ -~]", "?", spelling) for spelling in (listed, name)}
    is_garbled = len(shapes) == 1 and bool(re.search(r"[?A-Za-z]", listed))
    return is_garbled or (letters(listed) != "" and letters(listed) in letters(name))
