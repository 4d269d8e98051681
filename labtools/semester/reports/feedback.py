"""The students' reports in one zip file, under the names by which the LMS hands them back.

Canvas takes only the name of a file that the student has uploaded, and shows the feedback under
that file's name, so the content must suit it. It skips the files of another assignment.

Moodle goes only by the number in a file's name. That is a student's id in this assignment, unless
the download has one folder for each group. Then it is a group's id, and all of today's members get
the file. A group and a student can have the same id, so one zip never has both kinds.
"""

import io
import re
import tarfile
import zipfile
from collections import defaultdict
from collections.abc import Container, Iterator
from dataclasses import dataclass, field, replace

from labtools.catalog import LabId, slug
from labtools.datatypes.files import portable
from labtools.grading.marks import Sheet
from labtools.grading.reports.pages import render
from labtools.grading.submissions.submission import Receipt, Student
from labtools.semester.inputs.class_lists import ClassList
from labtools.semester.inputs.exports import CANVAS, MOODLE, TAKES_REPORT, moodle_owner
from labtools.semester.students.group_names import lines_of_group

# Why a report is left out.
_NO_UPLOAD = "Canvas needs the name of an upload that is text or an archive"
_NO_WORKSHEET = "without Moodle's worksheet as --roster, it is not known who would get the file"
_ELSEWHERE = "their submission is not recorded under their id in this worksheet"
_REOPENED = "Moodle would show it as feedback on their new attempt"
_NO_GROUP = "Moodle needs a group's id, and the folder of their submission has none"
_NOT_A_MEMBER = "the worksheet does not have them in the group that has handed in"
_NOT_SHARED = "Moodle gives a file to all members of a group, and not all have the same report"
# These versions have the same download as later ones, but read a group's id as a student's.
_FAULTY_VERSIONS = (
    "feedback.zip has one report for each group. Do not upload it to Moodle 4.1.0 to 4.1.4, 4.2.0 "
    "or 4.2.1, which can give it to the wrong student"
)


@dataclass
class _Report:
    """A student's marks in the labs that came in together."""

    sheet: Sheet
    receipt: Receipt
    is_withheld: bool  # It goes to nobody, but still shows whether Moodle has groups.

    @property
    def account(self) -> str:
        return self.sheet.submission.name

    @property
    def group(self) -> Student | None:
        """The group, if Moodle's download had one folder for all its members."""
        return moodle_owner(self.receipt) if self.receipt.group else None


@dataclass
class _Feedback:
    """The files of the zip by name, and the students who get none by the reason."""

    files: dict[str, bytes] = field(default_factory=dict)
    left_out: dict[str, list[str]] = field(default_factory=dict)
    is_for_groups: bool = False

    def leave_out(self, report: _Report, why: str) -> None:
        names = self.left_out.setdefault(why, [])
        if report.account not in names:
            names.append(report.account)

    def facts(self) -> Iterator[str]:
        if self.is_for_groups:
            yield _FAULTY_VERSIONS
        for why, names in self.left_out.items():
            students = ", ".join(names)  # all of them, since the teacher must write to each
            yield f"feedback.zip leaves out {students}: {why}. Send them their report.html"


def make_feedback(
    sheets: list[Sheet], labs: list[LabId], class_list: ClassList | None, withheld: Container[str]
) -> tuple[bytes | None, list[str]]:
    """Return the zip with the final reports on these labs, and what the teacher must know of it.

    The zip is None if no LMS would take any report. It lacks those of the students `withheld`.
    """
    by_lms = defaultdict(list)
    for sheet in sheets:
        for report in _reports(sheet, labs, sheet.submission.name in withheld):
            # The receipt of a folder that the teacher has made for a group names no LMS.
            by_lms[report.receipt.lms or sheet.submission.lms].append(report)
    feedback = _Feedback()
    _add_for_canvas(feedback, _final(by_lms[CANVAS]))
    of_moodle = by_lms[MOODLE]
    if class_list:
        of_moodle = _without_reopened(feedback, of_moodle, class_list)
    if not class_list or class_list.lms != MOODLE:
        _add_without_worksheet(feedback, of_moodle)
    elif _may_take_group_ids(of_moodle, class_list):
        _add_for_groups(feedback, _final(of_moodle), class_list)
    else:
        _add_for_students(feedback, _final(of_moodle), class_list)
    archive = _zipped(feedback.files) if feedback.files else None
    return archive, list(feedback.facts())


def _reports(sheet: Sheet, labs: list[LabId], is_withheld: bool) -> Iterator[_Report]:
    """Yield a report for each upload in which a student has handed in some of these labs."""
    together = defaultdict(list)
    for lab, receipt in sheet.submission.receipts.items():
        if lab in labs and receipt.name:  # It has no name if nothing was handed in.
            upload = Receipt(receipt.lms, id=receipt.id, file=receipt.file, group=receipt.group)
            together[upload].append(lab)
    for upload, own_labs in together.items():
        yield _Report(sheet.only(own_labs), upload, is_withheld)


def _final(reports: list[_Report]) -> list[_Report]:
    return [report for report in reports if report.sheet.judged and not report.is_withheld]


def _without_reopened(
    feedback: _Feedback, reports: list[_Report], roster: ClassList
) -> list[_Report]:
    reopened = {line.student.id for line in roster.lines if line.is_reopened}
    for report in reports:
        if report.receipt.id in reopened:
            feedback.leave_out(report, _REOPENED)
    return [report for report in reports if report.receipt.id not in reopened]


def _accounts_by_id(worksheet: ClassList) -> dict[str, str]:
    return {line.student.id: line.account for line in worksheet.lines}


def _may_take_group_ids(reports: list[_Report], worksheet: ClassList) -> bool:
    """Tell whether the worksheet's assignment may read the number in a name as a group's id."""
    accounts = _accounts_by_id(worksheet)
    own = [report for report in reports if accounts.get(report.receipt.id) == report.account]
    downloaded = [report for report in own if moodle_owner(report.receipt)]
    if downloaded:
        return any(report.group for report in downloaded)
    # No download shows Moodle's version, so any group assignment may do so.
    titles = {report.group.name for report in reports if report.group}
    is_listed = any(lines_of_group(worksheet.lines, title, MOODLE) for title in titles)
    return bool(worksheet.groups) or is_listed


def _add_without_worksheet(feedback: _Feedback, reports: list[_Report]) -> None:
    """Add the reports that can go back under the number that their download had."""
    has_groups = any(report.group for report in reports)
    for report in _final(reports):
        if report.receipt.id and moodle_owner(report.receipt) and not has_groups:
            feedback.files[_moodle_name(report.sheet, report.receipt.id)] = _page(report.sheet)
        else:
            feedback.leave_out(report, _NO_WORKSHEET)


def _add_for_students(feedback: _Feedback, reports: list[_Report], worksheet: ClassList) -> None:
    accounts = _accounts_by_id(worksheet)
    for report in reports:
        id_ = report.receipt.id
        # An id that the worksheet lacks does no harm, since Moodle skips the file.
        reaches_another = id_ in accounts and accounts[id_] != report.account
        if not id_ or report.group or reaches_another:
            feedback.leave_out(report, _ELSEWHERE)
        else:
            feedback.files[_moodle_name(report.sheet, id_)] = _page(report.sheet)


def _add_for_groups(feedback: _Feedback, reports: list[_Report], worksheet: ClassList) -> None:
    accounts = _accounts_by_id(worksheet)
    by_group = defaultdict(list)
    for report in reports:
        group = report.group
        # A group has one id in all assignments, so Moodle would not skip another one's report.
        is_elsewhere = accounts.get(report.receipt.id) != report.account
        if is_elsewhere and moodle_owner(report.receipt):
            feedback.leave_out(report, _ELSEWHERE)
        elif not group or not group.id:
            feedback.leave_out(report, _NO_GROUP)
        else:
            labs = tuple(report.sheet.marks)
            by_group[group, labs].append(report)
    for (group, _), of_group in by_group.items():
        members = {line.account for line in lines_of_group(worksheet.lines, group.name, MOODLE)}
        _add_for_group(feedback, of_group, group, members)


def _add_for_group(
    feedback: _Feedback, reports: list[_Report], group: Student, members: set[str]
) -> None:
    """Add a group's report, if it tells each of today's members just what their own does."""
    sheets = []
    for report in reports:
        if report.account in members:
            as_group = replace(report.sheet.submission, students=(group,))
            sheets.append(replace(report.sheet, submission=as_group))
    pages = set(map(_page, sheets))
    is_shared = len(pages) == 1 and len(sheets) == len(members)
    if is_shared:
        feedback.files[_moodle_name(sheets[0], group.id)] = pages.pop()
        feedback.is_for_groups = True
    for report in reports:
        if report.account not in members:
            feedback.leave_out(report, _NOT_A_MEMBER)
        elif not is_shared:
            feedback.leave_out(report, _NOT_SHARED)


def _moodle_name(sheet: Sheet, id_: str) -> str:
    # Moodle splits the name at underscores, and skips one that begins with a dot or a tilde.
    owner = portable(sheet.submission.title).replace("_", " ").lstrip(".~")[:50]
    labs = "-".join(slug(lab) for lab in sheet.marks)
    return f"{owner}_{id_}_assignsubmission_file_{labs}-report.html"


def _add_for_canvas(feedback: _Feedback, reports: list[_Report]) -> None:
    for report in reports:
        name = report.receipt.file
        if TAKES_REPORT.search(name):
            feedback.files[name] = _for_canvas(report.sheet, name)
        else:
            feedback.leave_out(report, _NO_UPLOAD)


def _for_canvas(sheet: Sheet, name: str) -> bytes:
    packed = re.search(r"(?i)\.(zip|tgz|tar|gz|bz2|xz)$", name)
    if not packed:
        is_page = name.lower().endswith((".html", ".htm"))
        return _page(sheet, "report.html" if is_page else "report.md")
    page = _page(sheet)
    ending = packed[1].lower()
    if ending == "zip":
        return _zipped({"report.html": page})
    buffer = io.BytesIO()
    item = tarfile.TarInfo("report.html")
    item.size = len(page)
    compression = {"tgz": "gz", "tar": ""}.get(ending, ending)
    with tarfile.open(None, f"w:{compression}", buffer) as archive:  # type: ignore[call-overload]
        archive.addfile(item, io.BytesIO(page))
    return buffer.getvalue()


def _page(sheet: Sheet, template: str = "report.html") -> bytes:
    return render(template, sheet=sheet).encode()


def _zipped(files: dict[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for name, content in files.items():
            item = zipfile.ZipInfo(name)
            item.external_attr = 0o644 << 16
            archive.writestr(item, content, zipfile.ZIP_DEFLATED)
    return buffer.getvalue()
