"""A lab's marks go into a column only if its title leaves no doubt, or the teacher names it."""

import pytest

from tests.semester.works import FOR_RESITS, canvas


def export(teacher, *titles):
    """Return the options for a gradebook with these assignments, whose numbers begin at 70."""
    heads = ",".join(f"{title} ({number})" for number, title in enumerate(titles, 70))
    text = f"Student,ID,Section,{heads}\nPoints Possible,,{',10' * len(titles)}\nAnn,1,A\n"
    return "--roster", teacher.export("canvas.csv", text)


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
    week2.decide("1,2,50")
    week2.grade("week1.zip", *export(week2, "Lab 2", "Renamed since", "Lab 1"))
    assert filled_in(week2) == {"Renamed since (71)": "5", "Lab 1 (72)": "10"}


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


def with_resit(teacher, arguments, ann="6,", bob="10,", points=70, status=0):
    """Grade with a new export that has a column for a resit; return the students' rows."""
    heading = "Student,ID,Section,Lab 1 (70),Resit (71),Lab 2 (72)"
    rows = f"Points Possible,,,10,{points},10", f"Ann,1,A,{ann},", f"Bob,2,A,{bob},"
    teacher.export("canvas.csv", "\n".join([heading, *rows]))
    teacher.run(f"{arguments} --roster canvas.csv", status)
    return {row[0]: row[3:] for row in teacher.table()[2:]}


@pytest.fixture
def before_resit(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    teacher.download("week1.zip", canvas("ann_1", 10, 1, 60), canvas("bob_2", 11))
    teacher.download("resit.zip", canvas("ann_1", 20))
    teacher.write("resit.csv", FOR_RESITS)
    with_resit(teacher, "week1.zip out --rubric rubric.csv", ",", ",")
    return teacher


@pytest.mark.parametrize(
    "rubric, points, grade", [("resit", 70, "70"), ("rubric", 70, "70"), ("resit", 100, "70")]
)
def test_a_resit_s_column_gets_only_those_who_took_it(before_resit, rubric, points, grade):
    command = f"resit.zip out --rubric {rubric}.csv --column 1=71"
    assert with_resit(before_resit, command, points=points) == {"Ann": [grade]}


def test_it_keeps_its_scale_and_gets_none_of_the_class_s_marks_in_later_runs(before_resit):
    with_resit(before_resit, "resit.zip out --rubric resit.csv --column 1=71")
    before_resit.download("week2.zip", canvas("bob_2", 30, 2))
    before_resit.decide("2,1,,-10")
    assert with_resit(before_resit, "week2.zip out", "6,70") == {"Bob": ["10"]}
    assert with_resit(before_resit, "week1.zip out", "6,70", status=2) == {}


def test_the_class_s_column_is_no_resit_s_although_it_has_the_same_points(before_resit):
    with_resit(before_resit, "week1.zip out --column 1=71")
    command = "resit.zip out --rubric resit.csv"
    assert with_resit(before_resit, command, ",42", ",70") == {"Ann": ["49"]}
