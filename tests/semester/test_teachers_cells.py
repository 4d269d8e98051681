"""A roster that has been through Excel, or in which the teacher has written marks and notes."""

import pytest

from labtools.datatypes.jobs import Outcome
from labtools.grading.submissions import Unusable
from labtools.semester.inputs.class_lists import read_class_list
from tests.grading.samples import put
from tests.semester.test_gradebooks import as_excel_saves, worksheet
from tests.semester.works import canvas, moodle

CANVAS = "Student,ID,Section,Lab 1 (71),Lab 2 (72)\nPoints Possible,,,10,10\nAnn,1,A,{},\n"


@pytest.mark.parametrize(
    "name, encoding", [("José Müller", "cp1252"), ("Łucja Wałek", "cp1250"), ("Ян Ли", "cp1251")]
)
def test_a_roster_in_the_code_page_of_excel_s_plain_csv_is_refused(tmp_path, name, encoding):
    path = put(tmp_path, {"r.csv": as_excel_saves(f"Name,ID\n{name},1\n", ";", encoding)}) / "r.csv"
    with pytest.raises(Unusable, match="line 2: .*CSV UTF-8"):
        read_class_list(path)


def test_names_that_excel_has_garbled_keep_their_marks_and_their_one_row(teacher):
    people = ("Lech Wałęsa", "lech"), ("Ян Ли", "yan"), ("José Müller", "jose")
    text = worksheet(11, people=people)
    works = (moodle(f"{name}_{11 + n}", 1, 60) for n, (name, _) in enumerate(people))
    teacher.download("week1.zip", *works)
    saved = as_excel_saves(text.encode("cp1252", "replace").decode("cp1252"), ";", "utf-8-sig")
    for roster in saved, text:
        teacher.grade("week1.zip", "--roster", teacher.export("w.csv", roster))
        assert [row[5] for row in teacher.table()] == ["Bewertung", "12", "12", "12"]
        assert (teacher.table()[0][1], len(teacher.marks())) == ("Vollständiger Name", 3)


def test_a_group_is_not_taken_for_a_student_whose_name_excel_has_lost(teacher):
    teacher.download("week1.zip", moodle("Red_11"))
    text = worksheet(11, ["Blue", "Red"], [("?? ??", "yan"), ("Bob Roe", "bob")])
    teacher.grade("week1.zip", "--roster", teacher.export("w.csv", text))
    assert [row[5] for row in teacher.table()[1:]] == ["", "20"]


def test_a_class_list_keeps_the_teacher_s_notes_and_earlier_marks(teacher):
    text = "Name,Lab 1,Lab 2 partner,Late\nAnn Lee,55,Bob,ill in May\n"
    roster = "--roster", teacher.write("class.csv", text)
    teacher.download("week1.zip", canvas("leeann_LATE_1", 10))
    said = teacher.grade("week1.zip", *roster, status=2)
    assert "Lab 1 is held: its cell has a person's grade 55, and would get 100" in said
    teacher.download("week2.zip", canvas("leeann_1", 20, 2, 60))
    teacher.grade("week2.zip", *roster, status=2)
    assert teacher.table()[1] == ["Ann Lee", "55", "Bob", "ill in May", "60", "lab1"]


def test_an_earlier_mark_that_the_teacher_has_restored_is_not_replaced_unseen(teacher):
    teacher.download("week1.zip", canvas("ann_1", 10))
    teacher.download("again.zip", canvas("ann_1", 15, 1, 40))
    teacher.download("week2.zip", canvas("ann_1", 20, 2))
    for download in "week1.zip", "again.zip":
        teacher.grade(download, "--roster", teacher.export("g.csv", CANVAS.format("")))
    roster = teacher.export("g.csv", CANVAS.format(10))
    assert "Lab 1 is held" in teacher.grade("week2.zip", "--roster", roster, status=2)
    assert teacher.table()[2] == ["Ann", "1", "A", "10"] and "Lab 2" in teacher.table()[0][3]
    teacher.grade("week2.zip", "--roster", teacher.export("g.csv", CANVAS.format(4)))


def test_a_capped_lab_is_listed_and_exported_with_its_cap(teacher):
    rubric = "lab,test,points,cap\n1,start_is_acked,90,\n1,file_is_saved,10,70\n"
    teacher.write("rubric.csv", rubric)
    teacher.machine.outcomes["file_is_saved"] = [Outcome("unsafe", seen="lost", certain=True)] * 2
    teacher.download("week1.zip", canvas("ann_1", 10))
    roster = "--roster", teacher.export("g.csv", CANVAS.format(""))
    assert "ann_1 has 70 points" in teacher.grade("week1.zip", *roster)
    assert (teacher.marks(), teacher.table()[2][3]) == ({"ann_1": ["70"]}, "7")
    (teacher.out / "record/ann_1.json").unlink()  # the mark is then read from results.json
    assert "changed" not in teacher.grade("week1.zip", *roster)
    teacher.decide("ann_1,1,,-5")
    assert "changed from 70 to 65 (override)" in teacher.grade("week1.zip", *roster)


def test_only_adjust_0_exports_a_lab_that_lacks_a_package(teacher):
    lack = "ModuleNotFoundError: No module named 'sympy'"
    teacher.download("week1.zip", canvas("ann_1", 10, 1, 40, seen=lack))
    teacher.decide("ann_1,1,,-10,A day late", "ann_1,1,,,The task forbids sympy")
    teacher.grade("week1.zip", status=2)
    assert teacher.table()[1][-1] == ""
    teacher.decide("ann_1,1,,-10,A day late", "ann_1,1,,0,The task forbids sympy")
    teacher.grade("week1.zip")
    assert teacher.table()[1][-1] == "30"


def test_a_download_of_a_lab_that_the_rubric_lacks_is_refused_with_that_cause(teacher):
    teacher.write("rubric.csv", "lab,test,points\n1,start_is_acked,90\n")
    teacher.download("week2.zip", canvas("ann_1", 20, 2))
    assert "the rubric leaves out lab 2" in teacher.grade("week2.zip", status=2)
