"""Split what the teacher has into submissions, one for each student or group."""

import difflib
import shutil
import tempfile
from collections import defaultdict
from dataclasses import dataclass, field
from pathlib import Path

from labtools.grading.submissions import archives, exports
from labtools.grading.submissions.exports import Student, Upload
from labtools.grading.submissions.files import (
    IGNORED,
    Unusable,
    digest,
    entries,
    is_litter,
    portable,
    readable,
)
from labtools.grading.submissions.finding import lab_in_name

MAX_EXPORT = 20 << 30  # bytes in the archive of a whole class
MAX_EXPORT_FILES = 1_000_000
# These lie in OUT beside the folders of the submissions.
CLASS_FILES = "index.html", "summary.csv", "gradebook.csv", "junit.xml", "overrides.csv"


@dataclass
class Submission:
    """The work of a student or group.

    Args:
        name: of its folder in OUT. path: a folder or an archive.
        lms: the system that it was exported from, which also tells the `students`.
    """

    name: str
    path: Path
    students: tuple[Student, ...] = ()
    lms: str = ""

    @property
    def title(self) -> str:
        """Return what reports call it."""
        return ", ".join(student.name for student in self.students) or self.name

    @property
    def ids(self) -> str:
        return ", ".join(student.id for student in self.students if student.id)

    def aliases(self) -> set[str]:
        """Return the words by which a teacher may name it."""
        known = (word for one in self.students for word in (one.name, one.id, one.email))
        return {self.name, self.title, _stem(self.path), *known} - {""}


@dataclass
class Roster:
    """The submissions by name, and the names of files that belong to none."""

    submissions: dict[str, Submission] = field(default_factory=dict)
    strays: list[str] = field(default_factory=list)

    def add(self, new: Submission) -> None:
        """Add a submission, under another name if its name is taken."""
        old = self.submissions.get(new.name)
        if old and new.lms and digest(old.path) == digest(new.path):
            return  # an export lies beside its unpacked copy
        if not new.lms and new.name.casefold() in map(str.casefold, self.submissions):
            new.name = readable(new.path.name)
        wanted, count = new.name, 1
        while new.name in self.submissions or new.name.casefold() in CLASS_FILES:
            count += 1
            new.name = f"{wanted} ({count})"
        self.submissions[new.name] = new

    def resolve(self, word: str) -> str:
        """Return the name of the submission that a word stands for; raise ValueError if unclear."""
        if word in self.submissions:
            return word
        aliases = {name: one.aliases() for name, one in self.submissions.items()}
        names = [name for name in aliases if _as_typed(word) in map(_as_typed, aliases[name])]
        if len(names) > 1:
            raise ValueError(f"{word} fits several submissions: write one of {', '.join(names)}")
        if not names:
            close = difflib.get_close_matches(word, set[str]().union(*aliases.values()), 1)
            hint = f" (did you mean {close[0]}?)" if close else ""
            raise ValueError(f"it names no submission: {word}{hint}")
        return names[0]


def collect(subs: Path, scratch: Path, out: Path | None = None) -> Roster:
    """Return the submissions in a folder or archive; raise Unusable if there is none.

    Args:
        scratch: a folder for unpacked exports, which must last while they are graded.
        out: the folder of the reports, which is no submission if it lies in `subs`.
    """
    if subs.is_dir():
        folder = subs
    elif subs.is_file() and archives.is_archive(subs.name):
        folder = _without_wrapper(_extract(subs, scratch))
    else:
        raise Unusable(f"{subs} is not a folder or an archive")
    roster = Roster()
    _add_folder(roster, folder, scratch, out and out.resolve())
    if not roster.submissions:
        raise Unusable(f"there is no submission in {subs}: neither a folder nor a .zip or .tar.gz")
    return roster


def _add_folder(roster: Roster, folder: Path, scratch: Path, out: Path | None) -> None:
    skipped = *IGNORED, exports.METADATA
    paths = [path for path in entries(folder) if path.name not in skipped and path.resolve() != out]
    uploads = exports.uploads(folder, paths)
    by_owner: dict[str, dict[Path, Upload]] = defaultdict(dict)
    for path in paths:
        if upload := uploads.pop(path.name, None):
            by_owner[upload.owner][path] = upload
        elif export := _export_in(path, scratch):
            _add_folder(roster, export, scratch, out)
        elif path.is_dir() or archives.is_archive(path.name):
            roster.add(Submission(_stem(path), path))
        else:
            roster.strays.append(readable(path.name))
    for own in by_owner.values():
        roster.add(_assemble(own, scratch))
    for upload in uploads.values():  # listed by the LMS, but without files
        roster.add(Submission(portable(upload.owner), _new(scratch), upload.students, upload.lms))


def _assemble(uploads: dict[Path, Upload], scratch: Path) -> Submission:
    """Return one submission of a student's uploads, with the files under their own names."""
    path, first = next(iter(uploads.items()))
    name = readable(path.name) if path.is_dir() else first.owner
    if len(uploads) == 1 and (path.is_dir() or archives.is_archive(path.name)):
        return Submission(name, path, first.students, first.lms)
    folder = _new(scratch)
    for path, upload in sorted(uploads.items(), key=lambda item: -item[1].serial):
        target = folder / portable(upload.file)
        if path.is_dir():
            archives.copy_work(path, target)
        else:
            shutil.copyfile(path, folder / path.name if target.exists() else target)
    return Submission(name, folder, first.students, first.lms)


def _export_in(path: Path, scratch: Path) -> Path | None:
    """Return the folder of the export that a path is or wraps; None for anything else."""
    try:
        inside = entries(path) if path.is_dir() else []
        is_packed = path.is_file() and archives.is_archive(path.name) and _holds_export(path)
    except (OSError, Unusable):  # grading reports it, for this submission alone
        return None
    if is_packed:
        return _export_in(_extract(path, scratch), scratch)
    if inside and exports.is_export(path.name, [entry.name for entry in inside]):
        return path
    wraps = len(inside) == 1 and not inside[0].is_symlink()
    return _export_in(inside[0], scratch) if wraps else None


def _holds_export(archive: Path) -> bool:
    """Tell by the names in an archive whether it is an export."""
    budget = archives.Budget(archives.MAX_UNPACKED, archives.MAX_FILES)
    with archives.opened(archive, budget) as members:
        paths = [member.parts for member in members if not any(map(is_litter, member.parts))]
    container = archive.name
    while not exports.is_export(container, names := sorted({parts[0] for parts in paths})):
        if len(names) != 1:
            return False
        container, paths = names[0], [parts[1:] for parts in paths if parts[1:]]
    return True


def _without_wrapper(folder: Path) -> Path:
    """Return the only folder in a folder, if that holds submissions and not labs."""
    inside = entries(folder)
    if len(inside) != 1 or not inside[0].is_dir() or exports.uploads(folder, inside):
        return folder
    below = entries(inside[0])
    labs = [lab_in_name(path.name) for path in below if lab_in_name(path.name)]
    has_labs = 0 < len(labs) == len(set(labs)) or any(path.suffix == ".py" for path in below)
    return folder if has_labs else inside[0]


def _extract(archive: Path, scratch: Path) -> Path:
    folder = _new(scratch) / portable(_stem(archive))
    archives.extract(archive, folder, archives.Budget(MAX_EXPORT, MAX_EXPORT_FILES))
    return folder


def _new(scratch: Path) -> Path:
    scratch.mkdir(parents=True, exist_ok=True)
    return Path(tempfile.mkdtemp(dir=scratch))


def _as_typed(word: str) -> str:
    """Return a name with plain blanks, or an id without the leading zeros that Excel drops."""
    return word.lstrip("0") if word.isdigit() else " ".join(word.split())


def _stem(path: Path) -> str:
    return readable(path.name if path.is_dir() else archives.ENDING.sub("", path.name))
