"""The courses of every format, and those of the formats that have no settings.json."""

import json
from unittest import mock

from labtools.catalog import DURABILITY, label, plain_folder
from labtools.grading.loader import known
from tests.grading.samples import put, zipped
from tests.semester.released import graders_since, releases_since
from tests.semester.released.courses.registry import CANVAS_EXPORT, OVERRIDES, WEEK1, course
from tests.semester.works import CHECKS, HIDING, RUBRIC, canvas, moodle, work
from tests.support.edits import copy_to_edit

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
