"""Split what the teacher has into submissions, one for each student or group."""

import shutil
import tempfile
from collections import defaultdict
from collections.abc import Container
from dataclasses import dataclass, field, replace
from pathlib import Path

from labtools.datatypes.files import (
    IGNORED,
    MAX_FOLDERS,
    Unusable,
    digest,
    entries,
    is_litter,
    portable,
    readable,
    work_files,
)
from labtools.grading.loader import known
from labtools.grading.submissions import archives
from labtools.grading.submissions.folders import lab_in_name
from labtools.grading.submissions.submission import Receipt, Submission, stem
from labtools.semester.inputs import exports
from labtools.semester.inputs.exports import Upload

MAX_EXPORT = 20 << 30  # bytes in the archive of a whole class
MAX_EXPORT_FILES = 1_000_000
# These lie in OUT beside the folders of the submissions.
CLASS_FILES = (
    *("index.html", "summary.csv", "gradebook.csv", "junit.xml", "overrides.csv"),
    *("feedback.zip", "gradebooks", "record", "settings.json", "similarity"),
)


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
        wanted = new.name
        count = 1
        while new.name in self.submissions or new.name.casefold() in CLASS_FILES:
            count += 1
            new.name = f"{wanted} ({count})"
        self.submissions[new.name] = new


def collect(
    subs: Path,
    scratch: Path,
    out: Path | None = None,
    owners: Container[str] = (),
    clones: bool = False,
) -> Roster:
    """Return the submissions in a folder or archive; raise Unusable if there is none.

    Args:
        scratch: a folder for unpacked exports, which must last while they are graded.
        out: the folder of the reports, which is no submission if it lies in `subs`.
        owners: Canvas's ids of the class, which tell a download of one student from a submission.
        clones: the class list has logins, so `lab-submissions` is not a student's folder.
    """
    collector = _Collector(scratch, out.resolve() if out else None, owners, clones)
    if subs.is_dir():
        collector.add_folder(subs, subs.resolve(), 0)
    elif subs.is_file() and archives.is_archive(subs.name):
        folder = _without_wrapper(collector.extract(subs))
        collector.add_folder(folder, subs.resolve(), subs.stat().st_mtime)
    else:
        raise Unusable(f"{subs} is not a folder or an archive")
    if not collector.roster.submissions:
        raise Unusable(f"there is no submission in {subs}: neither a folder nor a .zip or .tar.gz")
    return collector.roster


@dataclass
class _Collector:
    """Walks through SUBS and the exports in it."""

    scratch: Path
    out: Path | None
    owners: Container[str]
    clones: bool
    roster: Roster = field(default_factory=Roster)
    faults: dict[Path, str] = field(default_factory=dict)  # files that could not be unpacked

    def add_folder(self, folder: Path, place: Path, date: float) -> None:
        """Add the submissions of one download. `date` is its archive's; 0 if it had none."""
        skipped = *IGNORED, exports.METADATA
        candidates = (path for path in entries(folder) if path.name not in skipped)
        paths = [path for path in candidates if path.resolve() != self.out]
        uploads = exports.uploads(folder, paths)
        by_owner: dict[str, dict[Path, Upload]] = defaultdict(dict)
        receipt = Receipt(date=date, place=str(place))
        for path in paths:
            if upload := uploads.pop(path.name, None):
                by_owner[upload.owner][path] = upload
            elif export := self._export_in(path):
                own_date = date
                if not date and not export.is_relative_to(path):  # It comes from an archive.
                    own_date = _newest([path])
                self.add_folder(export, place / path.name, own_date)
            elif path.is_dir() or archives.is_archive(path.name):
                self._add(Submission(stem(path), path), [path], receipt)
            else:
                self.roster.strays.append(readable(path.name))
        for own_uploads in by_owner.values():
            submission = self._assemble(own_uploads)
            self._add(submission, list(own_uploads), _with_uploads(receipt, own_uploads))
        for upload in uploads.values():  # listed by the LMS, but without files
            empty = Submission(portable(upload.owner), self._new(), upload.students, upload.lms)
            self._add(empty, [], receipt)

    def extract(self, archive: Path) -> Path:
        folder = self._new() / portable(stem(archive))
        budget = archives.Budget(MAX_EXPORT, MAX_EXPORT_FILES)
        archives.extract(archive, folder, budget, self.faults)
        return folder

    def _add(self, submission: Submission, paths: list[Path], receipt: Receipt) -> None:
        faults = (why for file, why in self.faults.items() if any(map(file.is_relative_to, paths)))
        submission.fault = next(faults, "")
        date = receipt.date or _newest(paths)
        submission.receipt = replace(receipt, lms=submission.lms, name=submission.name, date=date)
        self.roster.add(submission)

    def _assemble(self, uploads: dict[Path, Upload]) -> Submission:
        """Return one submission of a student's uploads, with the files under their own names."""
        path, first = next(iter(uploads.items()))
        name = readable(path.name) if path.is_dir() else first.owner
        if len(uploads) == 1 and (path.is_dir() or archives.is_archive(path.name)):
            return Submission(name, path, first.students, first.lms)
        folder = self._new()
        for path, upload in sorted(uploads.items(), key=lambda item: -item[1].serial):
            target = folder / portable(upload.file)
            try:
                if path.is_dir():
                    archives.copy_work(path, target)
                else:
                    shutil.copyfile(path, folder / path.name if target.exists() else target)
            except OSError as error:
                self.faults[path] = f"{path.name} cannot be copied to {folder}: {error.strerror}"
        return Submission(name, folder, first.students, first.lms)

    def _export_in(self, path: Path, depth: int = 0) -> Path | None:
        """Return the folder of the export that a path is or wraps; None for anything else."""
        try:
            inside = entries(path) if path.is_dir() else []
            is_archive = path.is_file() and archives.is_archive(path.name)
            is_packed = is_archive and self._holds_an_export(path)
        except OSError, Unusable:  # grading reports it, for this submission alone
            return None
        if is_packed:
            return self._export_in(self.extract(path), depth + 1)
        if inside and self._is_export(path.name, [entry.name for entry in inside]):
            return path
        wraps = len(inside) == 1 and not inside[0].is_symlink() and depth < MAX_FOLDERS
        return self._export_in(inside[0], depth + 1) if wraps else None

    def _is_export(self, container: str, names: list[str]) -> bool:
        is_cloned = self.clones and exports.has_clones(container, names)
        return is_cloned or exports.is_export(container, names, self.owners)

    def _holds_an_export(self, archive: Path) -> bool:
        """Tell by the names in an archive whether it is an export."""
        budget = archives.Budget(archives.MAX_UNPACKED, archives.MAX_FILES)
        with archives.opened(archive, budget) as members:
            paths = [member.parts for member in members if not any(map(is_litter, member.parts))]
        container = archive.name
        for _ in range(MAX_FOLDERS):
            names = sorted({parts[0] for parts in paths})
            if self._is_export(container, names):
                return True
            if len(names) != 1:
                return False
            container = names[0]
            paths = [parts[1:] for parts in paths if parts[1:]]
        return False

    def _new(self) -> Path:
        self.scratch.mkdir(parents=True, exist_ok=True)
        return Path(tempfile.mkdtemp(dir=self.scratch))


def _with_uploads(receipt: Receipt, uploads: dict[Path, Upload]) -> Receipt:
    """Return a receipt with what the names of a student's uploads tell."""
    paths = sorted(uploads, key=lambda path: -uploads[path].serial)
    suitable = (path for path in paths if exports.TAKES_REPORT.search(path.name))
    file = readable(next(suitable, paths[0]).name)
    last = uploads[paths[0]]
    return replace(receipt, file=file, serial=last.serial, late=last.late)


def _newest(paths: list[Path]) -> float:
    """Return when the newest of these files, or of those in these folders, was written."""
    files: list[Path] = []
    for path in paths:
        files += work_files(path) if path.is_dir() else [path]
    return max((file.stat().st_mtime for file in files if file.exists()), default=0)


def _without_wrapper(folder: Path) -> Path:
    """Return the only folder in a folder, if that holds submissions and not labs."""
    inside = entries(folder)
    if len(inside) != 1 or not inside[0].is_dir() or exports.uploads(folder, inside):
        return folder
    below = entries(inside[0])
    labs = [lab_in_name(path.name) for path in below if lab_in_name(path.name)]
    has_each_once = bool(labs) and len(labs) == len(set(labs))
    has_labs = has_each_once or any(map(known.is_source, below))
    return folder if has_labs else inside[0]
