"""Write the archives that are missing, from git's history: python -m tests.semester.released

After a release, add it to RELEASES of tests/support/releases.py and to FORMATS of this package, and
delete handouts.tar.xz. After a change of courses/, delete the archives of that course's graders.
"""

import io
import itertools
import json
import os
import shlex
import shutil
import sys
import tarfile
import tempfile
import time
from pathlib import Path
from unittest import mock

from tests.grading.samples import contents, put
from tests.semester import released
from tests.semester.conftest import DAY, Teacher
from tests.semester.released import FORMATS, HANDOUTS, HOME, File
from tests.semester.released.courses import COURSES
from tests.support.releases import RELEASES, labs_since, unpacked
from tests.tools.commands import labs, python

COMMITS = {version: commit for commit, version in RELEASES.items()}
# Runs come after the files that Teacher.write dates, and before those that a test writes otherwise.
FIRST_RUN = 20_100 * DAY
PRINT_TITLES = """
import json
from labtools.grading.submissions import DEFAULT_RUBRIC, read_rubric
print(json.dumps([[row.lab, row.test, row.name] for row in read_rubric(DEFAULT_RUBRIC)]))
"""


def tree_of(grader: str) -> Path:
    return unpacked(COMMITS.get(grader, grader))


class EarlierTeacher(Teacher):
    """A teacher with an earlier grader, who runs it once a day."""

    def __init__(self, folder: Path, grader: str) -> None:
        super().__init__(folder, machine=None, capsys=None)
        self.grader = grader
        self.now = FIRST_RUN

    def run(self, arguments, status=0, verdicts="read"):
        """Run `labs grade` with just these arguments; return all that it prints."""
        self.end_day()
        script = released.FOLDER / "old_grader.py"
        words = FORMATS[self.grader], self.now, verdicts, *shlex.split(arguments)
        environment = os.environ | {"PYTHONPATH": str(tree_of(self.grader)), "PYTHONHASHSEED": "0"}
        done = python(script, *words, cwd=self.folder, env=environment)
        assert done.returncode == status, done.stderr
        self.end_day()
        return done.stdout + done.stderr

    def write_default_rubric(self, name: str) -> None:
        run_labs(self.grader, "rubric", self.folder / name)

    def keep_copy(self, name: str) -> None:
        """Copy OUT as it is now, for a test to compare with."""
        shutil.copytree(self.out, self.folder / name)

    def end_day(self) -> None:
        """Give today's date to the files that have the real one."""
        for path in self.folder.rglob("*"):
            if path.stat().st_mtime > self.now:
                os.utime(path, (self.now, self.now))
        self.now += DAY


def run_labs(release: str, *arguments) -> None:
    done = labs(*arguments, cwd=tree_of(release))
    assert done.returncode == 0, done.stderr


def play(course, grader: str) -> dict[str, File]:
    """Return the files that a teacher has at the end of a course."""
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch, "course").resolve()
        teacher = EarlierTeacher(folder, grader)
        with mock.patch("time.time", lambda: teacher.now):  # A zip has the dates of its files.
            course(teacher)
        teacher.end_day()
        files = {}
        for path, content in contents(folder).items():
            files[path.as_posix()] = File(content, int((folder / path).stat().st_mtime))
    return released.moved(files, str(folder), HOME)


def courses_of(grader: str) -> dict[str, File]:
    files = {}
    for name, (course, graders) in COURSES.items():
        if grader in graders:
            for path, file in play(course, grader).items():
                files[f"{name}/{path}"] = file
    return files


def write_handouts(release: str, folder: Path) -> None:
    """Write what a release's commands give to a teacher, without the copy of labtools in a kit."""
    titles = python("-c", PRINT_TITLES, cwd=tree_of(release)).stdout
    put(folder, {"rubric/titles.json": json.dumps(json.loads(titles))})
    run_labs(release, "rubric", folder / "rubric/rubric.json")
    with tempfile.TemporaryDirectory() as scratch:
        kit = Path(scratch)
        run_labs(release, "kit", kit, "--labs", "1,3,6,6b")
        for path in *kit.glob("lab*/TASK.md"), kit / "labtools/grading/rubric/rubric.json":
            put(folder / "kit", {path.relative_to(kit): path.read_bytes()})
    for lab, commit in labs_since(release):
        if commit == COMMITS[release]:
            run_labs(release, "new", lab, folder / f"starters/lab{lab}")
    if release in released.releases_since("1.14.0"):
        run_labs(release, "author", "new", folder / "own_lab")
        run_labs(release, "author", "new", folder / "variation", "--example", "raft")


def handouts() -> dict[str, File]:
    with tempfile.TemporaryDirectory() as scratch:
        for release in released.releases_since("1.1.0"):
            write_handouts(release, Path(scratch, release))
        written = contents(Path(scratch))
    return {path.as_posix(): File(content, FIRST_RUN) for path, content in written.items()}


def pack(files: dict[str, File], path: Path) -> None:
    """Write an archive that names neither this machine's folders nor its user."""
    own_paths = [tempfile.gettempdir(), str(Path.home()), sys.prefix]
    for (name, file), own_path in itertools.product(files.items(), own_paths):
        assert f"{own_path}/".encode() not in file.content, f"{name} has the path {own_path}"
    with tarfile.open(path, "w:xz", preset=7) as archive:
        for name, file in sorted(files.items()):
            item = tarfile.TarInfo(name)
            item.size = len(file.content)
            item.mtime = file.date
            archive.addfile(item, io.BytesIO(file.content))
    print(f"{path.name}: {len(files)} files, {path.stat().st_size} bytes")


def main() -> None:
    os.environ["TZ"] = "UTC"
    time.tzset()
    for grader in FORMATS:
        if not released.archive_of(grader).exists():
            pack(courses_of(grader), released.archive_of(grader))
    if not HANDOUTS.exists():
        pack(handouts(), HANDOUTS)


if __name__ == "__main__":
    main()
