"""The courses of the formats 10 to 14."""

import shutil

from tests.grading.samples import put
from tests.semester.released.courses.registry import WEEK1, course
from tests.semester.released.courses.up_to_format_9 import LATE, two_files_of_overrides
from tests.semester.test_gradebooks import worksheet
from tests.semester.works import HIDING, RUBRIC, canvas, moodle, work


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
