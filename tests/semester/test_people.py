"""Groups and email addresses change during a semester, and each mark stays with its student."""

import shutil

import pytest

from tests.grading.samples import put
from tests.semester.test_gradebooks import worksheet
from tests.semester.works import canvas, moodle, work

BEFORE = "red red blue blue"
SWAPPED = "red blue red blue"
MARKS = {"Ann": ["100"], "Bob": ["100"], "Cy": ["0"], "Di": ["0"]}


def teams(teacher, groups):
    rows = zip(["Ann", "Bob", "Cy", "Di", "Ed"], groups.split(), strict=False)
    return "--roster", teacher.write("class.csv", "\n".join(["Name,Group", *map(",".join, rows)]))


@pytest.fixture
def week1(teacher):
    put(teacher.folder / "subs", work("red/lab1/") | work("blue/lab1/", 1, 0))
    teacher.grade("subs", *teams(teacher, BEFORE))
    assert teacher.marks() == MARKS
    return teacher


def test_a_change_of_groups_moves_no_mark_and_is_named(week1):
    said = week1.grade("subs", *teams(week1, SWAPPED))
    assert (week1.marks(), week1.graded) == (MARKS, 0)
    assert "Lab 1: red counts for Ann, Bob, although the group is now Ann, Cy" in said
    assert "although" not in week1.grade("subs", "--reset", "roster")
    assert "although" not in week1.grade("subs", *teams(week1, BEFORE))


def test_the_groups_in_a_record_of_1_3_0_keep_their_marks(teacher):
    teacher.resume("groups", "1.3.0")
    assert teacher.marks() == MARKS
    teacher.grade("subs", *teams(teacher, SWAPPED))
    assert teacher.marks() == MARKS and "new submission" not in teacher.section("marks")


def test_a_student_who_joins_a_group_gets_none_of_its_earlier_marks(week1):
    week1.grade("subs", *teams(week1, f"{BEFORE} red"))
    assert week1.marks() == MARKS | {"Ed": [""]}


def test_one_folder_counts_for_the_old_group_in_one_lab_and_for_the_new_in_the_next(week1):
    put(week1.folder / "subs", work("red/lab2/", 2, 60) | work("blue/lab2/", 2, 40))
    put(week1.folder / "subs", work("blue/lab1/", 1, 40))
    for roster in teams(week1, SWAPPED), ():
        week1.grade("subs", "--labs", "1,2", *roster)
        marks = list(week1.marks().values())
        assert marks == [["100", "60"], ["100", "40"], ["40", "60"], ["40", "40"]]


def test_a_group_that_is_dissolved_keeps_its_members(week1):
    put(week1.folder / "next", work("green/", 2))
    roster = teams(week1, "green green green green")
    week1.grade("next", *roster)
    week1.grade("subs", *roster)
    assert week1.marks() == {name: [*MARKS[name], "100"] for name in MARKS}


def test_a_folder_under_a_new_name_keeps_its_members(week1):
    for old, new in ("red", "one"), ("blue", "two"):
        shutil.copytree(week1.folder / "subs" / old, week1.folder / "renamed" / new)
    week1.grade("renamed", *teams(week1, "one two one two"))
    assert week1.marks() == MARKS


def test_a_late_group_does_not_replace_the_mark_of_its_new_member(teacher):
    put(teacher.folder, work("subs/red/"))
    teacher.grade("subs", *teams(teacher, BEFORE))
    put(teacher.folder, work("late/blue/", 1, 0))
    teacher.grade("late", *teams(teacher, "red blue blue blue"))
    assert teacher.marks() == MARKS


def test_a_group_that_is_formed_for_a_retake_gets_its_mark(week1):
    put(week1.folder, work("retake/green/", 1, 60))
    week1.grade("retake", *teams(week1, "red green green blue"))
    assert week1.marks() == MARKS | {"Bob": ["60"], "Cy": ["60"]}


def test_a_folder_under_a_student_s_name_moves_that_student_for_good(week1):
    roster = teams(week1, SWAPPED)
    put(week1.folder, work("moved/Cy/"))
    week1.grade("moved", *roster)
    put(week1.folder, work("subs/blue/lab1/", 1, 40))
    week1.grade("subs", *roster)
    assert week1.marks() == MARKS | {"Cy": ["100"], "Di": ["40"]}


def test_the_map_means_the_group_that_has_handed_the_lab_in(week1):
    put(week1.folder / "subs", work("red/final/", 1, 60))
    chosen = week1.write("map.csv", "submission,lab,path\nBob,1,final")
    week1.grade("subs", *teams(week1, SWAPPED), "--map", chosen)
    assert week1.marks() == MARKS | {"Ann": ["60"], "Bob": ["60"]}


@pytest.mark.slow
def test_a_run_that_is_killed_between_two_members_leaves_none_out(week1, monkeypatch):
    put(week1.folder, work("next/red/", 2))
    roster = teams(week1, SWAPPED)
    grade = week1.grade
    monkeypatch.setattr(week1, "grade", lambda subs: grade(subs, *roster))
    for _ in week1.killed_at_each_write("next"):
        assert [marks[1] for marks in week1.marks().values()] == ["100", "", "100", ""]


def test_moodle_s_worksheet_with_new_groups_gets_the_marks_of_the_old(teacher):
    teacher.download("week1.zip", moodle("Team A_5"), moodle("Team B_6", 1, 40))
    for groups in "AAB", "ABA":
        sheet = teacher.export("w.csv", worksheet(11, [f"Team {group}" for group in groups]))
        teacher.grade("week1.zip", "--roster", sheet)
        assert [row[5] for row in teacher.table()[1:]] == ["20", "20", "8"]


def gradescope(teacher, lab, *students):
    """Grade an export that has a submission of each (name, email address)."""
    numbered = dict(enumerate(students, 10 * lab))
    metadata = "".join(
        f"submission_{number}:\n  :submitters:\n  - :name: {name}\n    :email: {email}\n"
        for number, (name, email) in numbered.items()
    )
    works = (work(f"submission_{number}/", lab) for number in numbered)
    teacher.download(f"{lab}.zip", {"submission_metadata.yml": metadata}, *works)
    return teacher.grade(f"{lab}.zip")


@pytest.mark.parametrize(
    "later",
    [("Ann Lee", "lee@x.org"), ("Lee, Ann", "lee@x.org"), ("Ann Roe", "ann@y.org")],
    ids=["same name", "name in another order", "same login"],
)
def test_two_rows_that_may_be_one_student_need_review(teacher, later):
    gradescope(teacher, 1, ("Ann Lee", "ann@x.org"), ("Bob", "bob@x.org"))
    said = gradescope(teacher, 2, later, ("Bob", "bob@x.org"))
    assert said.count("may be one student") == 1 and "ann@x.org" in said and later[1] in said
    assert "may be one student" in teacher.section("review")


def test_a_new_address_in_moodle_s_worksheet_is_named_until_the_old_row_is_removed(teacher):
    teacher.download("week1.zip", moodle("Ann Lee_11"))
    for login in "ann", "lee":
        sheet = teacher.export("w.csv", worksheet(11, [""], [("Ann Lee", login)]))
        said = teacher.grade("week1.zip", "--roster", sheet)
    assert len(teacher.marks()) == 1 and "one student" not in said  # The id is the same.
    teacher.download("week2.zip", moodle("Ann Lee_21", 2, 40))
    second = teacher.write("2.csv", worksheet(21, [""], [("Ann Lee", "new")]))
    assert "may be one student" in teacher.grade("week2.zip", "--roster", second)
    shutil.rmtree(teacher.out / "Ann Lee_11_assignsubmission_file")
    (teacher.out / "record/Ann Lee_11_assignsubmission_file.json").unlink()
    sheet = teacher.export("w.csv", worksheet(11, [""], [("Ann Lee", "new")]))
    assert "one student" not in teacher.grade("week1.zip", "--roster", sheet)
    assert list(teacher.marks().values()) == [["100", "40"]]


def test_namesakes_in_one_download_or_class_list_are_two_students(teacher):
    twins = ("Ann Lee", "ann@x.org"), ("Ann Lee", "lee@x.org")
    assert "one student" not in gradescope(teacher, 1, *twins) + gradescope(teacher, 2, twins[0])
    listed = teacher.write("class.csv", "Name,Email\nAnn Lee,ann@x.org\nBob,b@x.org\nBob,c@x.org")
    assert "one student" not in teacher.grade("2.zip", "--roster", listed)


@pytest.mark.parametrize(
    "late", [work("Ann Lee/"), moodle("Ann Lee_11"), canvas("leeann_1", 10), work("lee_ann/")]
)
def test_a_class_list_with_only_names_joins_a_late_student_with_her_zero(teacher, late):
    teacher.decide("Ann Lee,1,0")
    roster = "--roster", teacher.write("class.csv", "Name\nAnn Lee\nBob Roe")
    teacher.grade(teacher.download("week1.zip", work("Bob Roe/")), *roster)
    teacher.grade(teacher.download("late.zip", late), status=2)
    assert teacher.marks() == {"Ann Lee": ["held"], "Bob Roe": ["100"]}


@pytest.mark.parametrize("listed", ["Ann Lee", '"Lee, Ann"', "Ann  LEE"])
@pytest.mark.parametrize(
    "first, late",
    [
        (moodle("Ann Lee_11"), moodle("Ann Lee_21", 2)),
        (canvas("leeann_1", 10), work("ann_lee/", 2)),
        (work("annlee/"), moodle("Ann Lee_21", 2)),
    ],
)
def test_it_does_so_in_a_later_week_however_it_spells_the_name(teacher, listed, first, late):
    roster = "--roster", teacher.write("class.csv", f"Name\n{listed}\nBob")
    teacher.grade(teacher.download("week1.zip", first), *roster)
    teacher.decide(f"{listed},2,0")
    teacher.grade(teacher.download("week2.zip", work("Bob/", 2)))
    teacher.grade(teacher.download("late.zip", late), status=2)
    assert sorted(teacher.marks().values()) == [["", "100"], ["100", "held"]]
