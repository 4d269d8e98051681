"""A submission: whose it is, and how it came in."""

from dataclasses import dataclass, field
from pathlib import Path

from labtools.catalog import LabId
from labtools.datatypes.files import readable
from labtools.grading.submissions import archives


@dataclass(frozen=True)
class Student:
    """A student or a group, as the LMS knows it."""

    name: str
    id: str = ""
    email: str = ""


@dataclass(frozen=True)
class Receipt:
    """How a submission came in, and so how its mark and its report go back."""

    lms: str = ""
    name: str = ""  # of the submission in its download
    id: str = ""  # under which the LMS takes the mark; Moodle has a new one in each assignment
    file: str = ""  # one of its files, as the download names it
    serial: int = 0  # higher for a later upload; only Canvas has one
    late: bool = False
    date: float = 0  # of the download, or of the newest file in a folder; seconds since 1970
    place: str = ""  # the path of the download
    group: tuple[str, ...] = ()  # the words that name its group, if it is a group's

    @property
    def group_names(self) -> tuple[str, ...]:
        """The words of `group` without its id. The first is the name of its folder."""
        further = [word for word in self.group[2:] if word and not word.isdigit()]
        return *self.group[:2], *further


@dataclass
class Submission:
    """The files of a student or group in a download, or all of a student's in the semester.

    Args:
        name: of its folder in OUT. path: a folder or an archive.
        lms: the system that it was exported from, which also tells the `students`.
    """

    name: str
    path: Path
    students: tuple[Student, ...] = ()
    lms: str = ""
    receipt: Receipt = Receipt()  # in a download
    fault: str = ""  # why some of its files could not be taken out of the download
    receipts: dict[LabId, Receipt] = field(default_factory=dict)  # in the semester, by lab
    marked: dict[LabId, float] = field(default_factory=dict)  # when each lab got its last mark
    also_known_as: tuple[str, ...] = ()

    @property
    def title(self) -> str:
        """Return what reports call it."""
        return ", ".join(student.name for student in self.students) or self.name

    @property
    def ids(self) -> str:
        return ", ".join(student.id for student in self.students if student.id)

    def aliases(self) -> set[str]:
        """Return the words by which a teacher may name it."""
        words = {self.name, self.title, stem(self.path)}
        for student in self.students:
            words.update((student.name, student.id, student.email))
        words.update(self.also_known_as)
        return words - {""}


def stem(path: Path) -> str:
    """Return the name of a folder, or that of an archive without its ending."""
    return readable(path.name if path.is_dir() else archives.ENDING.sub("", path.name))
