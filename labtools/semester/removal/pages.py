"""Cut removed students out of index.html, junit.xml and feedback.zip.

An old version cannot be rendered again, since it needs its run's download. All releases escape the
students' text, so each tag is ours, and a pattern finds a student's part.
"""

import html
import io
import re
import zipfile
from pathlib import Path
from urllib.parse import unquote

from labtools.grading.submissions import Student
from labtools.semester.inputs import exports
from labtools.semester.removal.census import Census

_STUDENT_PART = re.compile(
    r'<dt><a href="\./.*?</dd>'  # under "Needs review"
    r'|<tr class="row".*?</div></td></tr>(?=\s*(?:<tr class="row"|</tbody>))'  # under "Marks"
    r'|<tr>\s*<td><a href="\./.*?</tr>',  # under "Changed marks"
    re.S,
)
_LINK = re.compile(r'<a href="\./([^"/]*)/report\.html"')
_NAME_AND_ID = re.compile(r'<td data-value="([^"]*)">[^<]*(?:<small class="faint">([^<]*))?')
_NOTICES = re.compile(r'</nav>.*?<section id="marks">', re.S)
_TEXT = re.compile(r"(?<=>)[^<]+")
_SUITE = re.compile(r""" *<testsuite name=(["'])(.*?)\1[^>]*?(?:/>|>.*?</testsuite>)\n?""", re.S)


def read_page(path: Path) -> str:
    return path.read_bytes().decode("utf-8", "replace")


def cut_index(path: Path, census: Census) -> str:
    """Return the teacher's page without removed students. Its totals stay as they were."""

    def cut_part(part: re.Match[str]) -> str:
        return "" if _is_removed(part[0], census) else part[0]

    def mask_text(escaped: re.Match[str]) -> str:
        text = html.unescape(escaped[0])
        masked = census.masked(text)
        return escaped[0] if masked == text else html.escape(masked)

    page = _STUDENT_PART.sub(cut_part, read_page(path))
    return _NOTICES.sub(lambda notices: _TEXT.sub(mask_text, notices[0]), page)


def _is_removed(part: str, census: Census) -> bool:
    if link := _LINK.search(part):
        return unquote(link[1]) in census.removed
    cell = _NAME_AND_ID.search(part)  # A student without a submission has no report.
    if not cell:
        return False
    name, id_ = map(html.unescape, cell.groups(""))
    return census.is_removed_student(Student(name, id_))


def cut_junit(path: Path, census: Census) -> str:
    def cut_suite(suite: re.Match[str]) -> str:
        return "" if html.unescape(suite[2]) in census.removed else suite[0]

    return _SUITE.sub(cut_suite, read_page(path))


def cut_feedback(path: Path, census: Census) -> bytes | None:
    """Return the zip without the reports of removed students, or None if it has none."""
    buffer = io.BytesIO()
    try:
        with zipfile.ZipFile(path) as old, zipfile.ZipFile(buffer, "w") as new:
            items = old.infolist()
            kept = [item for item in items if not _is_for_removed(item.filename, census)]
            for item in kept:
                new.writestr(item, old.read(item))
    except zipfile.BadZipFile:
        return None
    return buffer.getvalue() if len(kept) < len(items) else None


def _is_for_removed(file: str, census: Census) -> bool:
    upload = exports.by_name([file]).get(file)
    if not upload:
        return False
    [student] = upload.students
    if student.name in census.removed_words:
        return census.is_removed_student(student)
    return census.is_removed_word(student.id)  # The file's name may have a shortened name.
