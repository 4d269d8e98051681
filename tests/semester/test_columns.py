"""A lab's marks go into a column only if its title leaves no doubt, or the teacher names it."""

import pytest

from tests.semester.works import canvas


def export(teacher, *titles):
    """Return the options for a gradebook with these assignments, whose numbers begin at 70."""
    heads = ",".join(f"{title} ({number})" for number, title in enumerate(titles, 70))
    text = f"Student,ID,Section,{heads}\nPoints Possible,,{',10' * len(titles)}\nAnn,1,A\n"
    return "--roster", teacher.write("canvas.csv", text)


def filled_in(teacher):
    """Return Ann's marks in the gradebook, by the title of their column."""
    header, _points_possible, *rows = teacher.table()
    return {title: cell for row in rows for title, cell in zip(header[3:], row[3:], strict=True)}


@pytest.fixture
def week2(teacher):
    teacher.download("week2.zip", canvas("ann_1", 20, 2, 60))
    return teacher


@pytest.mark.parametrize(
    "right, other",
    [
        ("Lab 2: TCP server", "Lab12"),
        ("Lab 2 - Threaded TCP Server", "Quiz before Lab 2"),
        ("lab02", "Lab 2 quiz"),
        ("Laboratory work #2", "Label 2"),
        ("Лабораторная работа №2", "Лаб12"),
    ],
)
def test_a_title_of_the_lab_s_number_and_subject_is_filled_in(week2, right, other):
    week2.grade("week2.zip", *export(week2, other, right))
    assert filled_in(week2) == {f"{right} (71)": "6"}


@pytest.mark.parametrize(
    "titles",
    [
        ["Quiz before Lab 2", "Threaded TCP server"],
        ["Lab 2 quiz"],
        ["Lab 2: Reading"],
        ["Lab 2: TCP quiz"],
        ["Lab 2: Serverless"],
        ["Lab 2: TCP server", "Lab 2"],
        ["Lab 2", "Lab 2"],
        ["Lab12", "Lab 2.1", "Lab 2b", "Lab 2 A", "Labs 2-3", "Pre-lab 2"],
    ],
    ids=", ".join,
)
def test_any_other_title_is_left_empty_and_the_teacher_is_asked(week2, titles):
    said = week2.grade("week2.zip", *export(week2, *titles), status=2)
    assert "--column 2=" in said and not filled_in(week2)


@pytest.mark.parametrize(
    "name", ["2=71", "lab 2 = threaded tcp server", "2=Threaded TCP server (71)"]
)
def test_a_named_column_is_filled_in_for_the_rest_of_the_term(week2, name):
    week2.grade("week2.zip", *export(week2, "Lab 2", "Threaded TCP server"), "--column", name)
    assert filled_in(week2) == {"Threaded TCP server (71)": "6"}
    week2.download("week1.zip", canvas("ann_1", 10))
    week2.grade("week1.zip", *export(week2, "Lab 2", "Renamed since", "Lab 1"))
    assert filled_in(week2) == {"Renamed since (71)": "6", "Lab 1 (72)": "10"}


def test_a_column_that_is_named_for_one_lab_gets_no_other(week2):
    roster = export(week2, "Lab 1")
    week2.grade("week2.zip", *roster, "--column", "2=70")
    week2.download("week1.zip", canvas("ann_1", 10))
    assert "--column 1=" in week2.grade("week1.zip", *roster, status=2)
    assert week2.table()[2][3:] == ["6"]


def test_an_earlier_lab_without_a_column_is_named(week2):
    week2.grade("week2.zip")
    week2.download("week1.zip", canvas("ann_1", 10))
    assert "--column 2=" in week2.grade("week1.zip", *export(week2, "Lab 1", "Sockets"))


@pytest.mark.parametrize(
    "names, complaint",
    [
        (["2=99"], "no such column"),
        (["2=Section"], "no such column"),
        (["2=Sockets"], "2 such columns"),
        (["2=70", "1=70"], "is the column of lab 2"),
        (["70"], "expected LAB=COLUMN"),
        (["9=70"], "expected a lab"),
    ],
)
def test_a_wrong_name_stops_the_run_before_it_writes(week2, names, complaint):
    options = [f"--column={name}" for name in names]
    said = week2.grade("week2.zip", *export(week2, "Sockets", "Sockets"), *options, status=2)
    assert complaint in said and not week2.out.exists()


def test_a_column_cannot_be_named_without_a_roster(week2):
    assert "needs --roster" in week2.grade("week2.zip", "--column", "2=70", status=2)


def test_a_class_list_gets_a_new_column_unless_one_is_named(week2):
    roster = "--roster", week2.write("class.csv", "Name,Quiz before Lab 2,Sockets\nAnn,7,\n")
    week2.grade("week2.zip", *roster)
    assert week2.table()[1] == ["Ann", "7", "", "60"]
    week2.grade("week2.zip", *roster, "--column", "2=Sockets")
    assert week2.table()[1] == ["Ann", "7", "60"]


@pytest.mark.parametrize("name", ["Name", "ID", "Group"])
def test_a_column_that_tells_who_is_who_cannot_be_named(week2, name):
    roster = "--roster", week2.write("class.csv", "Name,ID,Group\nAnn,1,A\n")
    assert "no such column" in week2.grade("week2.zip", *roster, f"--column=2={name}", status=2)


def test_a_class_list_without_the_named_column_gets_the_lab_s_column_only_once(week2):
    roster = "--roster", week2.write("class.csv", "Name,Sockets\nAnn,\n")
    week2.grade("week2.zip", *roster, "--column", "2=Sockets")
    week2.grade("week2.zip", "--roster", week2.write("class.csv", "Name,Lab 2\nAnn,\n"))
    assert week2.table() == [["Name", "Lab 2"], ["Ann", "60"]]
