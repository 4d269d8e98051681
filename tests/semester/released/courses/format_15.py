"""The courses of format 15, the last that has tied rows to submissions."""

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from tests.grading.samples import put
from tests.semester.released.courses.registry import WEEK1, course
from tests.semester.test_gradebooks import with_grades, worksheet
from tests.semester.works import CORRECTED, canvas, moodle, work


def write_rows(teacher, file, *rows):
    return teacher.write(file, "\n".join(["submission,lab,points,adjust,comment,work", *rows]))


@course("1.16.0", cases={"in OUT": {"file": "out/overrides.csv"}, "mine": {"file": "mine.csv"}})
def appeals(teacher, file):
    """Ann's row is for her appeal, Bob's has lapsed, and Cy's holds his. Di's second one waits."""
    rows = ["bob,1,0,,Copied,1", "cy,1,,-5,Late,", "di,1,,-7,Late,", "di,2,,-3,Late,"]
    options = f"--rubric rubric.csv --overrides {file}"
    teacher.download("week1.zip", *(work(f"{name}/", 1, 60) for name in ("ann", "bob", "cy", "di")))
    teacher.download("appeal.zip", work("ann/"), work("bob/"), work("cy/"))
    write_rows(teacher, file, *rows)
    teacher.run(f"week1.zip out {options}")
    teacher.run(f"appeal.zip out {options}", status=2)
    write_rows(teacher, file, *rows, "ann,1,,-10,Late,")
    teacher.run(f"appeal.zip out {options}", status=2)


@course("1.16.0")
def held_appeal(teacher):
    teacher.download("week1.zip", work("ann/", 1, 60))
    teacher.download("appeal.zip", work("ann/"))
    teacher.decide("ann,1,,-5,Late,")
    teacher.run(WEEK1)
    teacher.run("appeal.zip out", status=2)


@course("1.16.0")
def weekly_files(teacher):
    """Ann's rows add up. Those of Bob and Cy in 2.csv overrule those in 1.csv. Di's one waits."""
    teacher.download("week1.zip", *(work(f"{name}/") for name in ("ann", "bob", "cy", "di")))
    teacher.download("week2.zip", work("ann/", 2))
    write_rows(teacher, "1.csv", "ann,1,,-5,Late,", "bob,1,50,,,", "cy,1,50,-5,Late,")
    write_rows(teacher, "2.csv", "ann,1,,-5,Style,", "bob,1,80,,,", "cy,1,70,,,", "di,2,,-3,Late,")
    teacher.run(f"{WEEK1} --overrides 1.csv")
    teacher.run("week2.zip out --overrides 2.csv")


@course("1.16.0")
def group_and_appeal(teacher):
    """Ann has appealed alone, and keeps her group's penalty. Cy's row has a command for Di too."""
    teacher.write("class.csv", "Name,Group\nAnn,red\nBob,red\nCy,blue\nDi,blue")
    teacher.download("week1.zip", work("red/", 1, 60), work("blue/"))
    teacher.download("appeal.zip", work("Ann/"))
    columns = "adjust,command,comment,work"
    rows = "red,1,-10,,Late,", "Cy,1,-5,server.py 1,Wrong name,"
    teacher.decide(*rows, columns=columns)
    teacher.run(f"{WEEK1} --roster class.csv")
    teacher.run("appeal.zip out", status=2)
    teacher.decide(*rows, "Ann,1,-10,,Late,2", columns=columns)
    teacher.run("appeal.zip out")


@course("1.16.0")
def missing_files(teacher):
    """A comment accepts Ann's mark, and that of Bob is held. Cy gets points for nothing."""
    lack = "ModuleNotFoundError: No module named 'utils'"
    teacher.write("class.csv", "Name,ID\nann,1\nbob,2\ncy,3\n")
    teacher.download("week1.zip", work("ann/", 1, 40, lack), work("bob/", 1, 40, lack))
    teacher.decide("ann,1,,,Seen,", "cy,1,75,,Oral exam,")
    teacher.run(f"{WEEK1} --roster class.csv", status=2)


class Gradebook(NamedTuple):
    """The work of Ann and Bob, which is worth 60 and 100 points, and a roster for their grades."""

    works: dict[str, str]
    roster: Callable[[str, str], str]
    bob: str  # in the overrides


GRADEBOOKS = {
    "Moodle": Gradebook(
        moodle("Ann Lee_11", 1, 60) | moodle("Bob Roe_12"),
        partial(with_grades, worksheet(11).partition("Teilnehmer/in13")[0]),
        "bob@example.org",
    ),
    "Canvas": Gradebook(
        canvas("ann_1", 10, 1, 60) | canvas("bob_2", 11),
        "Student,ID,Section,Lab 1 (71)\nPoints Possible,,,20\nAnn,1,A,{}\nBob,2,A,{}\n".format,
        "2",
    ),
    "class list": Gradebook(
        work("ann/", 1, 60) | work("bob/"), "Name,ID,Lab 1\nann,1,{}\nbob,2,{}\n".format, "bob"
    ),
}
IN_EACH_GRADEBOOK = {name: {"book": book} for name, book in GRADEBOOKS.items()}


@course("1.16.0", cases=IN_EACH_GRADEBOOK)
def tutor_s_grade(teacher, book):
    """Ann's grade goes out. A tutor has given Bob 17, which a comment keeps."""
    teacher.download("week1.zip", book.works)
    teacher.export("roster.csv", book.roster("", "17"))
    teacher.run(f"{WEEK1} --roster roster.csv", status=2)
    teacher.decide(f"{book.bob},1,,,The tutor is right,")
    teacher.run(f"{WEEK1} --roster roster.csv")


@course("1.16.0", cases=IN_EACH_GRADEBOOK)
def wrong_rubric(teacher, book):
    """The first run gives Ann 70 of 110 points, and its gradebook goes out."""
    teacher.download("week1.zip", book.works)
    teacher.write("wrong.csv", CORRECTED)
    teacher.export("roster.csv", book.roster("", ""))
    teacher.run("week1.zip out --rubric wrong.csv --roster roster.csv")


@course("1.16.0", cases=IN_EACH_GRADEBOOK)
def undone_import(teacher, book):
    wrong_rubric(teacher, book)
    teacher.run("--undo out")


@course("1.16.0")
def proto_beside_a_readme(teacher):
    """1.15.0 grades Ann, and 1.16.0 upgrades OUT without her download."""
    put(teacher.folder / "subs/ann/lab1", work("") | {"lab.proto": "", "README.md": ""})
    teacher.download("late.zip", work("bob/"))
    teacher.decide("ann,1,,-30,Late")
    for teacher.grader, download in ("1.15.0", "subs"), ("1.16.0", "late.zip"):
        teacher.run(f"{download} out --rubric rubric.csv")
