"""The students' reports in one zip file, under the names by which the LMS hands them back.

Moodle finds the student by the id in a file's name. Canvas takes only the name of a file that the
student has uploaded, and shows the feedback under that file's name, so the content must suit it.
Both skip the files of another assignment.
"""

import io
import re
import tarfile
import zipfile
from collections import defaultdict

from labtools.catalog import LabId, slug
from labtools.grading.common.files import portable
from labtools.grading.reports.marks import Sheet
from labtools.grading.reports.pages import render
from labtools.grading.submissions.exports import CANVAS, MOODLE, TAKES_REPORT, Receipt


def feedback_zip(sheets: list[Sheet], labs: list[LabId]) -> bytes | None:
    """Return the zip with the final reports on these labs; None if no LMS would take any."""
    files = {}
    for sheet in sheets:
        together: dict[Receipt, list[LabId]] = defaultdict(list)
        for lab, receipt in sheet.submission.receipts.items():
            if lab in labs:
                together[Receipt(receipt.lms, id=receipt.id, file=receipt.file)].append(lab)
        for receipt, own in together.items():
            part = Sheet(sheet.submission, {lab: sheet.marks[lab] for lab in own})
            if part.judged and receipt.lms == MOODLE and receipt.id:
                files[_for_moodle(part, receipt)] = render("report.html", sheet=part).encode()
            elif part.judged and receipt.lms == CANVAS and TAKES_REPORT.search(receipt.file):
                files[receipt.file] = _for_canvas(part, receipt.file)
    return _zipped(files) if files else None


def left_out(sheets: list[Sheet], labs: list[LabId]) -> list[str]:
    """Return the students of Canvas who have a final report, but no upload whose name suits it."""
    names = []
    for sheet in sheets:
        for lab, receipt in sheet.submission.receipts.items():
            is_final_in_canvas = lab in labs and sheet.marks[lab].judged and receipt.lms == CANVAS
            if is_final_in_canvas and not TAKES_REPORT.search(receipt.file) and receipt.name:
                names.append(sheet.submission.name)
    return list(dict.fromkeys(names))


def _for_moodle(sheet: Sheet, receipt: Receipt) -> str:
    # Moodle splits the name at underscores, and skips one that begins with a dot or a tilde.
    student = portable(sheet.submission.title).replace("_", " ").lstrip(".~")[:50]
    labs = "-".join(slug(lab) for lab in sheet.marks)
    return f"{student}_{receipt.id}_assignsubmission_file_{labs}-report.html"


def _for_canvas(sheet: Sheet, name: str) -> bytes:
    packed = re.search(r"(?i)\.(zip|tgz|tar|gz|bz2|xz)$", name)
    if not packed:
        is_page = name.lower().endswith((".html", ".htm"))
        return render("report.html" if is_page else "report.md", sheet=sheet).encode()
    page = render("report.html", sheet=sheet).encode()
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


def _zipped(files: dict[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for name, content in files.items():
            item = zipfile.ZipInfo(name)
            item.external_attr = 0o644 << 16
            archive.writestr(item, content, zipfile.ZIP_DEFLATED)
    return buffer.getvalue()
