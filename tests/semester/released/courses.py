"""What teachers did with earlier graders. A test goes on from there with `teacher.resume`.

Only __main__.py runs these functions, so a change here reaches the tests once it has run again.
"""

import json
import shutil
from collections.abc import Callable
from functools import partial
from typing import NamedTuple
from unittest import mock

from labtools.catalog import DURABILITY, label, plain_folder
from labtools.grading.loader import known
from tests.grading.samples import put, zipped
from tests.semester.released import graders_since, releases_since
from tests.semester.test_gradebooks import with_grades, worksheet
from tests.semester.works import CHECKS, CORRECTED, HIDING, RUBRIC, canvas, moodle, work
from tests.support.edits import copy_to_edit

COURSES = {}  # by name: the function, and the graders whose archives have the course
WEEK1 = "week1.zip out --rubric rubric.csv"
OVERRIDES = "submission,lab,test,points,adjust,comment\n"
CANVAS_EXPORT = """\
Student,ID,SIS User ID,SIS Login ID,Section,Lab 1 (71),Lab 2 (72)
Points Possible,,,,,100,100
"Lee, Ann",1,s1,ann,A,,
"Roe, Bob",2,s2,bob,A,,
"Wu, Cy",3,s3,cy,A,,
"Quist, Zed",4,s4,zed,A,,
"""


def course(*graders, cases=None):
    """Register a course. With `cases`, it is stored as NAME/CASE for each case's arguments."""

    def register(function):
        if not cases:
            COURSES[function.__name__] = function, graders
            return function
        for case, arguments in cases.items():
            COURSES[f"{function.__name__}/{case}"] = partial(function, **arguments), graders
        return function

    return register


# Every format


@course(*graders_since("1.2.0"))
def semester(teacher):
    """Two weeks and an appeal, with a rubric, a class list, overrides and a seed."""
    teacher.write("rubric.csv", HIDING)
    teacher.write("class.csv", CANVAS_EXPORT)
    teacher.write("mine.csv", OVERRIDES + "2,1,,,-10,Late\n4,1,,,-7,In hospital\n")
    teacher.download(
        "week1.zip", canvas("ann_1", 10, 1, 60), canvas("bob_2", 11), canvas("zed_4", 12, 1, 40)
    )
    teacher.download("week2.zip", canvas("ann_1", 20, 2), canvas("bob_2", 21, 2, 60))
    teacher.download("appeal.zip", canvas("ann_1", 30))
    options = "--rubric rubric.csv --roster class.csv --overrides mine.csv --seed 7"
    teacher.run(f"week1.zip out --labs 1 {options}")
    teacher.run(f"week2.zip out --labs 2 {options}")
    teacher.keep_copy("before_appeal")
    teacher.run(f"appeal.zip out --labs 1 {options}")


@course(
    *releases_since("1.1.0"),
    cases={
        "built-in": {"option": ""},
        "rubric.csv": {"option": "--rubric rubric.csv"},
        "rubric.json": {"option": "--rubric rubric.json"},
    },
)
def lenient(teacher, option):
    """The grader gives 100 points to Ann's work, which is worth 60."""
    teacher.download("week1.zip", canvas("ann_1", 10, 1, 60), canvas("bob_2", 11))
    if "rubric.json" in option:
        teacher.write_default_rubric("rubric.json")
    teacher.run(f"week1.zip out --labs 1 {option}", verdicts="pass")


def download_raft(teacher, comment=""):
    teacher.write("rubric.csv", f"{RUBRIC}6,old_terms_are_refused,100\n")
    server = f"# RequestVote AppendEntries\n{comment}"
    teacher.download("week6.zip", {"ann/lab6/server.py": server, "ann/lab6/client.py": ""})


@course(*releases_since("1.8.0"))
def raft(teacher):
    download_raft(teacher, "# old_terms_are_refused: no")
    teacher.decide("ann,6,,10,Explained it")
    teacher.run("week6.zip out --rubric rubric.csv")


# Formats 1 and 2, which have no record


@course("1.0.1")
def archives_from_canvas(teacher):
    """The grader gives 100 points to Ann's work, which is worth 60."""
    rows = []
    for check, points in zip(CHECKS[1], (60, 40), strict=True):
        rows.append({"lab": 1, "test": check, "points": points, "name": check, "sentence": "-"})
    teacher.write("rubric.json", json.dumps(rows))
    teacher.write("subs/ann_LATE_1_10_lab.zip", zipped(work("", 1, 60)))
    teacher.run("subs out --labs 1 --rubric rubric.json", verdicts="pass")


def grade_leniently(teacher, subs, options=""):
    teacher.run(f"{subs} out --rubric rubric.csv --labs 1,2 {options}", verdicts="pass")


@course("1.1.0")
def late_penalty(teacher):
    teacher.download("week1.zip", canvas("ann_1", 10, 1, 60), canvas("bob_2", 11))
    teacher.decide("bob,1,,-10,Late", columns="points,adjust,comment")
    grade_leniently(teacher, "week1.zip")


@course(
    "1.1.0",
    cases={
        "a penalty": {"rows": "ann,1,,,-30,Late"},
        "two penalties": {"rows": "ann,1,,,-10,Late\nann,1,,,-20,Copied"},
        "points": {"rows": "ann,1,,40,,\nann,1,,,5,"},
        "a check": {"rows": "ann,1,file_is_saved,10,,Slow"},
        "a penalty in OUT": {"rows": "ann,1,,,-30,Late", "file": "out/overrides.csv"},
    },
)
def overridden(teacher, rows, file="mine.csv"):
    teacher.write(file, OVERRIDES + rows)
    teacher.download("week1.zip", work("ann/"))
    grade_leniently(teacher, "week1.zip", f"--overrides {file}")


@course("1.1.0")
def points_in_moodle(teacher):
    teacher.download("week1.zip", moodle("Ann_1"), moodle("Bob_2"))
    teacher.decide("Ann,1,40", "Bob,1,40", columns="points")
    grade_leniently(teacher, "week1.zip")


@course("1.1.0")
def gradescope_group(teacher):
    people = "".join(f"  - :name: {name}\n    :sid: {sid}\n" for sid, name in enumerate("AB", 1))
    metadata = {"submission_metadata.yml": f"submission_7:\n  :submitters:\n{people}"}
    teacher.download("week1.zip", metadata, work("submission_7/", 1, 40))
    teacher.decide("A,1,,-5", columns="points,adjust")
    grade_leniently(teacher, "week1.zip")


@course("1.1.0")
def worthless_work_in_moodle(teacher):
    teacher.download("week1.zip", moodle("Ann_1", 1, 0))
    grade_leniently(teacher, "week1.zip")


@course("1.1.0")
def zed_in_hospital(teacher):
    put(teacher.folder / "week1", work("ann/") | work("zed/", 1, 60))
    teacher.decide("zed,1,,-7,In hospital", columns="points,adjust,comment")
    grade_leniently(teacher, "week1")


# Format 3


@course("1.2.0")
def appeal_beside_writeups(teacher):
    ann = canvas("ann_1", 10, 1, 0) | {"ann_1_11_writeup.pdf": ""}
    teacher.download("week1.zip", ann, canvas("bob_2", 12), {"bob_2_13_writeup.pdf": ""})
    teacher.decide("bob,1,,-10")
    grade_leniently(teacher, "week1.zip")
    put(teacher.folder / "appeal", work("ann/"))
    grade_leniently(teacher, "appeal")


@course("1.3.0")
def groups(teacher):
    put(teacher.folder / "subs", work("red/") | work("blue/", 1, 0))
    teacher.write("class.csv", "Name,Group\nAnn,red\nBob,red\nCy,blue\nDi,blue")
    teacher.run("subs out --rubric rubric.csv --roster class.csv")


@course("1.5.0")
def two_releases_in_turn(teacher):
    """1.4.0 takes the records of 1.5.0 for damaged, and sets them aside."""
    teacher.download("week1.zip", canvas("ann_1", 10, 1, 60), canvas("bob_2", 11, 1, 40))
    teacher.download("week2.zip", canvas("ann_1", 20, 2), canvas("bob_2", 21, 2, 60))
    teacher.download("late.zip", canvas("bob_2", 30), canvas("cy_3", 31, 1, 40))
    runs = ("1.4.0", "week1"), ("1.5.0", "week2"), ("1.4.0", "late"), ("1.5.0", "late")
    for teacher.grader, download in runs:
        teacher.run(f"{download}.zip out --rubric rubric.csv")


@course("1.5.0", cases={"folders": {"is_moodle": False}, "Moodle": {"is_moodle": True}})
def two_releases_with_a_roster(teacher, is_moodle):
    teacher.write("class.csv", "Name,ID\nAnn,8\nBob,9\n")
    runs = ("1.5.0", "Ann", 1), ("1.5.0", "Ann", 2), ("1.4.0", "Bob", 1), ("1.5.0", "Bob", 2)
    for teacher.grader, name, lab in runs:
        files = moodle(f"{name}_{lab}", lab) if is_moodle else work(f"{name.lower()}/", lab)
        teacher.download(f"{name}{lab}.zip", files)
        teacher.run(f"{name}{lab}.zip out --rubric rubric.csv --roster class.csv", status=mock.ANY)


@course("1.5.0", cases={"6c": {"chosen": "6c"}, "6,6c": {"chosen": "6,6c"}})
def lab_6_taken_for_6c(teacher, chosen):
    rows = (f"{label(lab)},{next(iter(known.get(lab).checks))},0\n" for lab in (6, DURABILITY))
    teacher.write("rubric.csv", "lab,test,points\n" + "".join(rows))
    copy_to_edit(plain_folder(6), teacher.folder / "subs/ann/lab6")
    teacher.run(f"subs out --rubric rubric.csv --labs {chosen}")


# Formats 7 and 8


@course("1.7.0")
def placeholders(teacher):
    teacher.write("class.csv", "Name,Login,Email\nAnn Lee,n/a,-\nDi")
    teacher.download("week1.zip", work("Ann Lee/", 1, 60))
    teacher.run(f"{WEEK1} --roster class.csv")


@course("1.8.0", "1.9.0", cases={"lab 1": {"subs": "week1.zip"}, "lab 3": {"subs": "subs"}})
def rubric_without_edition(teacher, subs):
    rows = "1,start_is_acked,10\n3,server_passes_messages_on,10\n"
    teacher.write("rubric.csv", f"lab,test,points\n{rows}")
    teacher.download("week1.zip", work("ann/"))
    copy_to_edit(plain_folder(3), teacher.folder / "subs/ann/lab3")
    teacher.run(f"{subs} out --rubric rubric.csv")


@course("1.9.0")
def simulated(teacher):
    download_raft(teacher)
    teacher.run("week6.zip out --rubric rubric.csv --simulate")


# Format 9, the last without settings.json


@course("1.10.0", cases={"rubric": {"rubric": RUBRIC}, "hidden checks": {"rubric": HIDING}})
def one_week(teacher, rubric):
    teacher.write("rubric.csv", rubric)
    teacher.download("week1.zip", work("ann/", 1, 60), work("bob/"))
    teacher.run(WEEK1)


@course("1.10.0")
def small_rubric_and_roster(teacher):
    teacher.write("rubric.csv", HIDING.replace("60", "6").replace("40", "4"))
    teacher.write("class.csv", "Name,ID\nAnn,1")
    teacher.download("week1.zip", work("ann/lab1/"))
    teacher.run(f"{WEEK1} --roster class.csv")


@course("1.10.0")
def seeded(teacher):
    teacher.write("rubric.csv", HIDING)
    teacher.download("week1.zip", work("ann/", 1, 60), work("bob/"))
    teacher.run(f"{WEEK1} --seed 77")


@course("1.10.0")
def column_and_edition(teacher):
    teacher.write("rubric.csv", HIDING)
    teacher.write("class.csv", "Name,ID,Sockets\nAnn,1,\nBob,2,\n")
    teacher.download("week1.zip", work("ann/lab1/", 1, 60))
    teacher.run(f"{WEEK1} --labs 1 --task-edition 1.3 --roster class.csv --column 2=Sockets")


def download_two_labs(teacher):
    second = work("ann/lab2/", 2), work("ann/old/", 2, 60), work("bob/lab2/", 2)
    teacher.download("week2.zip", work("ann/lab1/"), *second)


@course(
    "1.10.0",
    cases={"edition": {"option": "--task-edition 1.3"}, "map": {"option": "--map map.csv"}},
)
def lab_2_first(teacher, option):
    teacher.write("rubric.csv", HIDING)
    teacher.write("map.csv", "ann,2,old\n")
    download_two_labs(teacher)
    teacher.run(f"week2.zip out --rubric rubric.csv --labs 2 {option}")


@course("1.2.0", "1.5.0", "1.10.0")
def without_options(teacher):
    download_two_labs(teacher)
    teacher.run("week2.zip out", verdicts="pass")


def grade_with_row(teacher, file, row):
    teacher.write(file, f"{OVERRIDES}ann,1,{row}")
    teacher.run(f"{WEEK1} --overrides {file}")


LATE = ",,-3,Late"


@course(
    "1.10.0",
    cases={
        "a penalty": {"rows": [LATE]},
        "a misspelt comment": {"rows": [",35,,Reson"]},
        "80, then 50": {"rows": [",80,,", ",50,,"]},
    },
)
def one_file_of_overrides(teacher, rows):
    teacher.download("week1.zip", work("ann/"))
    for row in rows:
        grade_with_row(teacher, "1.csv", row)


@course(
    "1.10.0",
    cases={
        "another penalty": {"first": LATE, "second": ",,-1,One day"},
        "a smaller penalty": {"first": LATE, "second": ",,-1,Late"},
        "another comment": {"first": ",,-3,Lat", "second": LATE},
        "points": {"first": LATE, "second": ",100,,Excused"},
        "only a comment": {"first": LATE, "second": ",,,Excused"},
        "after a check": {"first": "file_is_saved,10,,", "second": LATE},
    },
)
def two_files_of_overrides(teacher, first, second):
    """The second file's row replaces that of the first."""
    teacher.download("week1.zip", work("ann/"))
    grade_with_row(teacher, "1.csv", first)
    grade_with_row(teacher, "2.csv", second)


# Formats 10 to 13


@course("1.11.0")
def replaced_row_added_again(teacher):
    teacher.grader = "1.10.0"
    two_files_of_overrides(teacher, LATE, ",,-1,Day")
    teacher.grader = "1.11.0"
    teacher.run(f"{WEEK1} --overrides 1.csv")


@course("1.11.0")
def resit_with_own_options(teacher):
    teacher.write("rubric.csv", HIDING)
    teacher.write("resit.csv", RUBRIC.replace("60", "30"))
    teacher.download("week1.zip", work("ann/", 1, 60), work("bob/"))
    teacher.download("resit.zip", work("cy/"))
    teacher.run(f"{WEEK1} --labs 1")
    teacher.run("resit.zip out --labs 1 --rubric resit.csv --seed 5 --task-edition 1.3")


@course("1.11.0", "1.12.0", cases={"same": {"has_grown": False}, "grown": {"has_grown": True}})
def appeal_and_resit(teacher, has_grown):
    """Between them, the download of the class may get one more student."""
    works = work("ann/", 1, 0), work("bob/"), work("cy/")
    teacher.write("resit.csv", RUBRIC.replace("60", "30"))
    teacher.download("week1.zip", *works)
    teacher.download("appeal.zip", work("ann/"))
    teacher.download("resit.zip", work("eve/"))
    teacher.run(WEEK1)
    teacher.run("appeal.zip out --rubric rubric.csv")
    if has_grown:
        teacher.download("week1.zip", *works, work("di/"))
        teacher.run(WEEK1)
    teacher.run("resit.zip out --rubric resit.csv")


@course("1.14.0", "b6af68f2")
def grown_resit_and_appeal(teacher):
    """Di joins the resit. Ann's appeal comes after that, and so inherits the resit's rubric."""
    teacher.write("resit.csv", RUBRIC.replace("60", "30"))
    teacher.download("week1.zip", work("ann/", 1, 0), work("bob/"), work("cy/"))
    teacher.run(WEEK1)
    teacher.download("resit.zip", work("eve/"))
    teacher.run("resit.zip out --rubric resit.csv")
    teacher.download("resit.zip", work("eve/"), work("di/"))
    teacher.run("resit.zip out")
    teacher.download("appeal.zip", work("ann/"))
    teacher.run("appeal.zip out")


@course("1.14.0")
def dropped_rubric(teacher):
    """Di's two labs had different rubrics, so the grader takes the built-in one."""
    for lab, points in (1, "70"), (2, "30"):
        teacher.write(f"{lab}.csv", RUBRIC.replace("60", points))
        teacher.download(f"week{lab}.zip", work("ann/", lab), work("bob/", lab))
        teacher.run(f"week{lab}.zip out --rubric {lab}.csv")
    teacher.download("both.zip", work("di/lab1/"), work("di/lab2/", 2))
    teacher.run("both.zip out --labs 1,2")


@course("1.11.0")
def zed_removed(teacher):
    """The teacher takes the manual's steps, but the grader leaves Zed in its copies and journal."""
    roster = "Name,Email\nAnn Lee,ann@example.org\nBob Roe,bob@example.org\n"
    overrides = "submission,lab,adjust,comment\nann@example.org,1,-5,Late\n"
    options = "--rubric rubric.csv --roster class.csv --overrides mine.csv"
    put(teacher.folder / "week1", work("ann/") | work("zed/", 1, 60))
    put(teacher.folder / "week2", work("ann/", 2))
    teacher.write("class.csv", roster + "Zed Quist,zed@example.org\n")
    teacher.write("mine.csv", overrides + "zed@example.org,1,-7,In hospital\n")
    teacher.run(f"week1 out {options}")
    shutil.rmtree(teacher.out / "zed")
    (teacher.out / "record/zed.json").unlink()
    teacher.write("class.csv", roster)
    teacher.write("mine.csv", overrides)
    teacher.run(f"week2 out {options}")


@course("1.11.0")
def late_work(teacher):
    teacher.download("week1.zip", canvas("ann_1", 10, 1, 60), canvas("bob_2", 11))
    teacher.download("late.zip", canvas("ann_1", 20), canvas("cy_3", 21, 2))
    teacher.run(WEEK1)
    teacher.keep_copy("week1_out")
    teacher.run("late.zip out --rubric rubric.csv")


@course(
    *("1.11.0", "1.12.0", "1.13.0", "1.14.0"),
    cases={
        "cp1252": {"name": "José Müller", "code_page": "cp1252"},
        "cp1251": {"name": "Ян Ли", "code_page": "cp1251"},
    },
)
def roster_in_a_code_page(teacher, name, code_page):
    rows = f"Ann Lee,ann@example.org\n{name},bob@example.org\nZed Quist,zed@example.org\n"
    teacher.write("class.csv", f"Name,Email\n{rows}".encode(code_page))
    put(teacher.folder / "week1", work("ann/") | work("zed/", 1, 60))
    teacher.run("week1 out --labs 1 --rubric rubric.csv --roster class.csv")


@course("1.13.0")
def escaped_group_name(teacher):
    teacher.write("roster.csv", worksheet(11, ("R&D", "R&D", "Blue")))
    teacher.download("week1.zip", moodle("Ramp;D_7", 1, 60))
    teacher.run(f"{WEEK1} --roster roster.csv", status=2)


@course("1.14.0")
def penalty_in_a_folder(teacher):
    files = {"client.py": "import lib.helper\n", "lib/helper.py": "", "lab.proto": ""}
    put(teacher.folder / "subs/ann/lab1", work("") | files)
    teacher.decide("ann,1,,-30,Late")
    teacher.run("subs out --rubric rubric.csv")


@course(
    "1.14.0",
    cases={
        "Moodle": {
            "roster": worksheet(11),
            "works": moodle("Ann Lee_11", 1, 60) | moodle("Bob Roe_12"),
        },
        "Canvas": {
            "roster": "Student,ID,Section,Lab 1 (71)\nPoints Possible,,,20\nAnn,1,A,\nBob,2,A,\n",
            "works": canvas("ann_1", 10, 1, 60) | canvas("bob_2", 11),
        },
    },
)
def exported(teacher, roster, works):
    teacher.write("roster.csv", roster)
    teacher.download("week1.zip", works)
    teacher.run(f"{WEEK1} --roster roster.csv")


@course("1.15.0")
def guesses(teacher):
    """Each student has a mark that has gone out, and that would be held or differ since 1.16.0."""
    people = [(name, name) for name in ("ann", "bob", "cy", "di", "eve", "fay")]
    options = "--roster w.csv --rubric rubric.csv"
    lack = "ModuleNotFoundError: No module named 'utils'"
    others = moodle("bob_12", 1, 40, seen=lack), moodle("cy_13", 1, 0), moodle("eve_15", 1, 60)
    others += ({"fay_16_assignsubmission_file/notes.txt": ""},)
    teacher.write("w.csv", worksheet(11, [""] * len(people), people))
    teacher.download("week1.zip", moodle("ann_11"), *others)
    teacher.decide("ann,1,0", "fay,1,,-10")
    teacher.run(f"week1.zip out {options}")
    teacher.download("week1.zip", moodle("ann_11", 1, 60), *others)  # Her 0 lapses.
    teacher.download("late.zip", work("di/", 1, 60))
    teacher.download("resit.zip", work("cy/"))
    teacher.write("resit.csv", RUBRIC.replace("60", "20"))
    teacher.run("late.zip out --roster w.csv")
    teacher.run("resit.zip out --roster w.csv --rubric resit.csv")
    teacher.write("rubric.csv", RUBRIC.replace("60", "80").replace("40", "20"))
    teacher.run(f"week1.zip out {options}")  # It does not reach Di.


@course("1.15.0")
def changed_beside_a_new_lab(teacher):
    """Lab 1 keeps its mark and its penalty, although next week's repository has an edit of it."""
    proto = {"ann/lab1/lab.proto": ""}
    teacher.download("week1.zip", work("ann/lab1/"), proto)
    teacher.decide("ann,1,,-30")
    teacher.run(WEEK1)
    teacher.download("week2.zip", work("ann/lab1/", 1, 60), proto, work("ann/lab2/", 2))
    teacher.run("week2.zip out")


# Format 15, the last that has tied rows to submissions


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
