"""The heading of the teacher's page counts what was handed in."""

import re

from tests.grading.samples import put
from tests.semester.works import work

CLASS = "Name,ID,Group\nAnn,1,Red\nBob,2,Red\nCy,3,Blue\n"


def heading(teacher, files):
    put(teacher.folder / "subs", files)
    teacher.grade("subs", "--roster", teacher.write("class.csv", CLASS))
    return re.search("<h1>(.*)</h1>", (teacher.out / "index.html").read_text("utf-8"))[1]


def test_a_student_of_the_roster_without_work_is_no_submission(teacher):
    assert heading(teacher, work("Ann/")) == "1 submission; 2 students handed in nothing"


def test_points_from_the_teacher_are_no_submission(teacher):
    teacher.decide("Bob,1,50")
    assert heading(teacher, work("Ann/")) == "1 submission; 2 students handed in nothing"
    assert teacher.marks()["Bob"] == ["50"]


def test_files_in_which_no_lab_is_found_are_a_submission(teacher):
    files = work("Ann/") | work("Bob/") | {"Cy/notes.txt": "See my mail."}
    assert heading(teacher, files) == "3 submissions"


def test_the_work_of_a_group_is_one_submission(teacher):
    expected = "1 submission from 2 students; 1 student handed in nothing"
    assert heading(teacher, work("Red/")) == expected


def test_the_last_line_counts_only_the_submissions_of_this_run_s_labs(teacher, monkeypatch):
    heading(teacher, work("Ann/") | work("Bob/"))
    monkeypatch.chdir(put(teacher.folder, work("week2/Ann/", 2)))
    assert "1 submission; 2 students handed in nothing: " in teacher.run("week2 out")
