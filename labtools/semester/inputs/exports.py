"""What a learning management system (LMS) gives for "download all submissions".

Moodle      Jane Doe_123_assignsubmission_file/server.py
            Jane Doe_123_assignsubmission_file_server.py    without "download in folders"
            Team A_7_assignsubmission_file/server.py        a group and its id, since Moodle 4.1
            Default group_assignsubmission_file/server.py   all who have no group, since 4.1
            Team A-Jane Doe_123_assignsubmission_file_/...  a copy for each member, up to 4.0
Canvas      doejane_123_456_server-1.py                     user id, file id, second upload
            doejane_LATE_123_456_server.py
Gradescope  submission_789/server.py                        names in submission_metadata.yml
Classroom   lab-1-submissions/lab-1-jdoe/server.py          see semester/students/clones.py
"""

import html
import re
from collections.abc import Container
from dataclasses import dataclass
from pathlib import Path

lazy import yaml

from labtools.datatypes.files import Unusable, readable
from labtools.grading.submissions.archives import is_archive
from labtools.grading.submissions.submission import Receipt, Student

MOODLE = "Moodle"
CANVAS = "Canvas"
GRADESCOPE = "Gradescope"
ANONYMOUS_IN_CANVAS = "anon"  # the name of each student in an anonymous assignment
METADATA = "submission_metadata.yml"
MOODLE_ENTRY = re.compile(
    r"(?P<owner>(?P<name>.+?)(?:_(?P<id>\d+))?)_assignsubmission_[a-z]+_?(?P<file>.*)"
)
CANVAS_ENTRY = re.compile(
    # Canvas keeps the vowel signs of Indic scripts in a name, and Python's \w does not match them.
    r"(?P<first>LATE_)?(?P<name>(?:[\w-]|[^\x00-\x7f])+?)_(?P<late>LATE_|late_)?"
    r"(?P<id>[1-9]\d*|(?<=anon_)[A-Za-z0-9]{5})"
    r"_(?:(?P<serial>[1-9]\d*)_|(?=(?:text|link)\.html$))(?P<file>.+)"
)
CLONES = re.compile(r"(.+)(?:-submissions|_submissions_[\dT_]+)(\.[a-z2.]+)?")  # or their archive
# Canvas hands feedback back under the name of an upload. A report can pass for these kinds of file.
TAKES_REPORT = re.compile(r"(?i)\.(zip|tgz|tar|gz|bz2|xz|html?|md|txt|py|proto|conf)$")


@dataclass(frozen=True)
class Upload:
    """A file or folder in an export.

    Args:
        owner: a name that all uploads of one submission share.
        file: the name that the student gave the file. serial: higher for a later upload.
    """

    lms: str
    owner: str
    students: tuple[Student, ...]
    file: str = ""
    serial: int = 0
    late: bool = False


def moodle_owner(receipt: Receipt) -> Student | None:
    """Return the student or group as Moodle's download names it; None if it came another way."""
    upload = _moodle([receipt.file]).get(receipt.file)
    return upload.students[0] if upload else None


def in_moodle_download(group: str) -> str:
    """Return a group's name as Moodle's download has it: "Ann & Bob" is "Ann amp; Bob" there."""
    escaped = html.escape(group, quote=False).replace("_", " ")
    return re.sub(r"""[&<>"`|':\\/]""", "", escaped)


def is_export(container: str, names: list[str], owners: Container[str] = ()) -> bool:
    """Tell whether a folder or archive with these entries is an export, and not one student's.

    Args:
        owners: the ids of students whom Canvas is known to have.
    """
    if METADATA in names or re.match(r"assignment_\d+_export", container):
        return True
    canvas = _canvas(names)
    is_known = any(upload.late or upload.students[0].id in owners for upload in canvas.values())
    is_class = len({upload.owner for upload in canvas.values()}) > 1
    if not (is_class or is_known or "submissions" in container):
        canvas = {}  # a student's own files can look like Canvas's: lab_1_2024_server.py
    moodle = _moodle(names)
    return len(moodle) > 1 or 2 * len(moodle | canvas) > len(names)


def has_clones(container: str, names: list[str]) -> bool:
    """Tell whether a folder or archive with these entries has the repositories of a class."""
    if not CLONES.fullmatch(container):
        return False
    candidates = (name for name in names if not CLONES.fullmatch(name))
    return any(re.fullmatch(r"[\w-]+(-[\w-]+|\.zip)", name) for name in candidates)


def uploads(folder: Path, paths: list[Path]) -> dict[str, Upload]:
    """Return the entries of a folder that an LMS has named, by file name."""
    if (folder / METADATA).is_file():
        return _gradescope(folder / METADATA)
    files = [path.name for path in paths if path.is_file()]
    return _canvas(files) | _moodle([path.name for path in paths])


def by_name(names: list[str]) -> dict[str, Upload]:
    """Return those of some names that Moodle or Canvas has given."""
    return _canvas(names) | _moodle(names)


def _moodle(names: list[str]) -> dict[str, Upload]:
    found = {}
    for name in names:
        if hit := MOODLE_ENTRY.fullmatch(readable(name)):
            student = Student(hit["name"], hit["id"] or "")
            found[name] = Upload(MOODLE, hit["owner"], (student,), hit["file"])
    return found


def _canvas(names: list[str]) -> dict[str, Upload]:
    hits = {name: hit for name in names if (hit := CANVAS_ENTRY.fullmatch(readable(name)))}
    people = {(hit["name"], hit["id"]) for hit in hits.values()}
    called = {name for name, _ in people}
    # A teacher's own scheme can look the same: ann_2024_1_labs.zip, or cs_101_2024_ann.zip.
    packed = [(hit["id"], hit["serial"]) for name, hit in hits.items() if is_archive(name)]
    ids = {user for _, user in people}
    shared_id = len(ids) < len(people) or len(set(packed)) < len(packed)
    several = len(people) > 1 or len(packed) > 1
    if shared_id or (several and len(called) == 1 and called != {ANONYMOUS_IN_CANVAS}):
        return {}
    return {name: _canvas_upload(hit) for name, hit in hits.items()}


def _canvas_upload(hit: re.Match[str]) -> Upload:
    """Return what a match of CANVAS_ENTRY tells."""
    return Upload(
        CANVAS,
        owner=f"{hit['name']}_{hit['id']}",
        students=(Student(hit["name"], hit["id"]),),
        file=re.sub(r"(-\d+)+(?=\.(py|proto|conf)$)", "", hit["file"]),
        serial=int(hit["serial"] or 0),
        late=bool(hit["first"] or hit["late"]),
    )


def _gradescope(path: Path) -> dict[str, Upload]:
    # Some exports have document markers between submissions.
    text = re.sub(r"(?m)^(---|\.\.\.) *$", "", path.read_text("utf-8-sig", errors="replace"))
    # The base loader makes only strings: it ignores Ruby's tags, and keeps the zeros of an id.
    loader = yaml.CBaseLoader if yaml.__with_libyaml__ else yaml.BaseLoader
    try:
        return {
            name: Upload(GRADESCOPE, name, tuple(map(_submitter, entry[":submitters"])))
            for name, entry in yaml.load(text, loader).items()
        }
    except (yaml.YAMLError, AttributeError, KeyError, TypeError) as error:
        raise Unusable(
            f"{METADATA} in {path.parent.name} does not list the :submitters: of each submission: "
            "export again, or delete this file to grade without names"
        ) from error


def _submitter(entry: dict[str, str]) -> Student:
    def text(key: str) -> str:
        value = str(entry.get(key, ""))
        return "" if value in ("null", "~") else value

    return Student(text(":name"), text(":sid"), text(":email"))
