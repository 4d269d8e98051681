"""The steps of a teacher's script. Each prints as a line that a reader can follow by hand."""

from dataclasses import dataclass

from tests.grading.term.works import CHECKS, work

LABS = tuple(CHECKS)
STUDENTS = "ann", "bob", "cy", "dee"
COLUMNS = {1: "First", 2: "Second"}
OWN_OVERRIDES = "out/overrides.csv"
STARTER = "starter"
Options = dict[str, str | None]  # by their names on the command line; None stands for --reset


@dataclass(frozen=True)
class Write:
    name: str
    text: str

    def __str__(self) -> str:
        return f"printf {self.text!r} > {self.name}"


@dataclass(frozen=True)
class Remove:
    name: str

    def __str__(self) -> str:
        return f"rm -f {self.name}"


@dataclass(frozen=True)
class Work:
    student: str
    lab: int
    points: int | str = 100  # or STARTER
    folder: str = ""  # default: lab1 or lab2
    moodle_id: int = 0

    @property
    def path(self) -> str:
        suffix = f"_{self.moodle_id}_assignsubmission_file" if self.moodle_id else ""
        folder = self.folder or f"lab{self.lab}"
        return f"{self.student}{suffix}/{folder}/"

    def files(self) -> dict[str, str]:
        if self.points == STARTER:
            files = work(self.path, self.lab, 0)
            ending = 'raise NotImplementedError("milestone 1")\n'
        else:
            files = work(self.path, self.lab, self.points)
            ending = f"# by {self.student}\n"
        return {name: text + ending for name, text in files.items()}


@dataclass(frozen=True)
class HandIn:
    """Add works to the folder of a download."""

    download: str
    works: list[Work]

    def __str__(self) -> str:
        works = ", ".join(f"{work.path} ({work.points})" for work in self.works)
        return f"# {self.download} gets {works}"


@dataclass(frozen=True)
class Grade:
    download: str
    options: Options

    def having(self, options: Options) -> "Grade":
        return Grade(self.download, self.options | options)

    def words(self) -> list[str]:
        words = [self.download, "out"]
        for name, value in self.options.items():
            words += ["--reset", name] if value is None else [f"--{name}", *value.split()]
        return words

    def __str__(self) -> str:
        return " ".join(["labs grade", *self.words()])


@dataclass(frozen=True)
class Upgrade:
    """The release runs the steps before this one, and this tree runs those after it."""

    def __str__(self) -> str:
        return "# upgrade"


Script = list[Write | Remove | HandIn | Grade | Upgrade]


def table(name: str, *lines: str) -> Write:
    return Write(name, "".join(f"{line}\n" for line in lines))


def rubric(name, labs=LABS, points=60, visibility="visible", field="visibility") -> Write:
    """Return a rubric with the points of each lab's first check, and the second's visibility."""
    rows = []
    for lab in labs:
        first, second = CHECKS[lab]
        rows.append(f"{lab},{first},{points},")
        rows.append(f"{lab},{second},40,{visibility}")
    return table(name, f"lab,test,points,{field}", *rows)


def overrides(name: str, *rows: str) -> Write:
    return table(name, "submission,lab,points,adjust,comment", *rows)


def class_list(name: str, students=STUDENTS) -> Write:
    rows = (f"{student},{student}@example.org,," for student in students)
    return table(name, f"Name,Email,{','.join(COLUMNS.values())}", *rows)
