"""Only a value that names one person joins two records."""

import pytest

from tests.semester.test_gradebooks import worksheet
from tests.semester.works import moodle, work

COLUMNS = ["GitHub username", "Email", "ID"]
PLACEHOLDERS = ["n/a", "-", "none", "TBD", "?", "0", "ask again", "folgt"]


def grade(teacher, header, rows, *works, status=0):
    """Grade a download with a new class list; return what the run says."""
    listed = teacher.write("class.csv", "\n".join([header, *rows]))
    return teacher.grade(teacher.download("week.zip", *works), "--roster", listed, status=status)


def marks(teacher):
    """Return the gradebook's cells of labs 1 and 2, by the first cell of their row."""
    header, *rows = teacher.table()
    return {row[0]: ",".join(row[header.index("Lab 1") :]) for row in rows}


def two_weeks(teacher, header, first, second):
    """Let the first list's first student hand in lab 1, and Di, who is in both lists, lab 2."""
    grade(teacher, header, [*first, "Di"], work(first[0].partition(",")[0] + "/", 1, 60))
    return grade(teacher, header, [*second, "Di"], work("Di/", 2))


@pytest.mark.parametrize("column", COLUMNS)
@pytest.mark.parametrize("value", PLACEHOLDERS)
@pytest.mark.parametrize("others", [[], ["Bob Roe"]], ids=["one at a time", "two at once"])
def test_a_newcomer_with_a_leaver_s_placeholder_gets_no_mark(teacher, column, value, others):
    if others and column == "ID" and value == "folgt":
        value = "n/a"  # Any other id in two rows is refused.
    first = [f"{name},{value}" for name in ["Ann Lee", *others]]
    second = [f"{name},{value}" for name in ["Cy Wu", *others]]
    two_weeks(teacher, f"Name,{column}", first, second)
    assert marks(teacher) == {"Cy Wu": ",", "Di": ",100"} | dict.fromkeys(others, ",")
    assert teacher.marks()["Ann Lee"] == ["60", ""]


@pytest.mark.parametrize("column", COLUMNS)
@pytest.mark.parametrize("value", ["n/a", "not on github", "guest"])
def test_a_placeholder_does_not_join_students_with_one_surname(teacher, column, value):
    said = two_weeks(teacher, f"Name,{column}", [f"Ann Lee,{value}"], [f"Cy Lee,{value}"])
    assert marks(teacher)["Cy Lee"] == ","
    assert ("may be one student" in said) == (value == "guest")  # That could be a real login.


@pytest.mark.parametrize("column", COLUMNS)
def test_a_student_keeps_the_record_when_a_placeholder_is_filled_in(teacher, column):
    first = ["Ann Lee,TBD", "Bob Roe,TBD"]
    said = two_weeks(teacher, f"Name,{column}", first, ["Ann Lee,a1@x.org", "Bob Roe,TBD"])
    assert marks(teacher)["Ann Lee"] == "60," and len(teacher.marks()) == 3
    assert "delete" not in said


@pytest.mark.parametrize("column, value", [("Login", "lab7"), ("Email", "office@x.org")])
def test_a_value_that_two_have_had_joins_nothing_later(teacher, column, value):
    header = f"Name,{column}"
    both = [f"Ann Lee,{value}", f"Bob Roe,{value}"]
    grade(teacher, header, both, work("Ann Lee/", 1, 60), work("Bob Roe/", 1, 40))
    assert marks(teacher) == {"Ann Lee": "60", "Bob Roe": "40"}
    grade(teacher, header, [both[0], "Bob Roe,bob@x.org"], work("Bob Roe/", 2))
    grade(teacher, header, [f"Cy Lee,{value}", "Bob Roe,bob@x.org"], work("Bob Roe/", 2))
    assert marks(teacher) == {"Cy Lee": ",", "Bob Roe": "40,100"}


@pytest.mark.parametrize(
    "newcomer", ["Cy Wu,1,cy@x.org,cy", "Cy Lee,2,ann@x.org,cy", "Cy Wu,2,cy@x.org,al"]
)
def test_a_value_that_has_passed_to_another_student_joins_nothing(teacher, newcomer):
    header = "Name,ID,Email,Login"
    grade(teacher, header, ["Ann Lee,1,ann@x.org,al", "Di"], work("lab1-al/", 1, 60))
    said = grade(teacher, header, [newcomer, "Di"], work("Di/", 2))
    assert marks(teacher)[newcomer.partition(",")[0]] == "," and "may be one student" in said


def test_a_namesake_with_another_id_does_not_get_the_leaver_s_folder(teacher):
    grade(teacher, "Name,ID", ["Jo Kim,1"], work("Jo Kim/", 1, 60))
    said = grade(teacher, "Name,ID", ["Jo Kim,2"], work("Jo Kim/", 2))
    assert marks(teacher) == {"Jo Kim": ",100"} and "may be one student" in said


def test_a_placeholder_for_the_name_joins_nothing(teacher):
    grade(teacher, "Name,Login", ["TBD,ann"], work("ann/", 1, 60))
    grade(teacher, "Name,Login", ["TBD,cy"], work("cy/", 2))
    assert marks(teacher) == {"TBD": ",100"}


@pytest.mark.parametrize(
    "header, before, after",
    [
        ("Name,Login", "Ann Lee,al", "Ann Lee-Roe,al"),
        ("Name,ID", "Ann Lee,alee", "Ann Roe,alee"),
        ("Name,ID", "Ann Lee,007", "Ann Lee,7"),
        ("Name,Email", "Ann Lee,a@x.org", "Ann Roe,a@x.org"),
        ("Name,ID,Email", "Ann Lee,1,a@x.org", "Ann Lee,2,a@x.org"),
        ("Name,ID,Email", "Ann Lee,1,a@x.org", "Ann Lee,1,b@x.org"),
        ("Name,ID,Email", "Ann Lee,1,lee@x.org", "Ann Roe,1,roe@x.org"),
        ("Name,Login,Email", "Ann Lee,al,lee@x.org", "Ann Roe,al,roe@x.org"),
        ("Name,ID,Email", "Ann Lee,1,n/a", "Ann Roe,1,b@x.org"),
        ("Name,ID,Email", "Jose Nunez,4,jn@x.org", "José Núñez,4,jose@x.org"),
        ("Name,ID,Email", "Jon Smyth,5,js@x.org", "John Smith,5,john@x.org"),
        ("Name,ID,Email", "Ann,1,ann@x.org", "Anne,1,anne@x.org"),
        ("Name,ID,Email", "Tom Orr,9,to@x.org", "Thomas Orr,90,to@x.org"),
        ("Name,Login", "Flo Bee,flob", "Florence Bea,flob"),
        ("Name,Email", "Na,na@x.org", "Na,na@x.org"),
        ("Name", "Na", "Na"),
    ],
)
def test_a_corrected_row_keeps_its_record(teacher, header, before, after):
    said = two_weeks(teacher, header, [before], [after])
    assert list(marks(teacher).values()) == ["60,", ",100"] and len(teacher.marks()) == 2
    assert "delete" not in said


@pytest.mark.parametrize(
    "header, value", [("Name,ID", "17"), ("Name,Email", "a@x.org"), ("Name,Login,GitHub id", "a,5")]
)
@pytest.mark.parametrize("name", ["Robert", "Fay Ray"])
def test_a_record_that_passes_to_another_name_is_pointed_out(teacher, header, value, name):
    said = two_weeks(teacher, header, [f"Bob Ray,{value}"], [f"{name},{value}"])
    assert marks(teacher)[name] == "60," and "that Bob Ray had" in said


def test_a_record_that_passes_to_a_new_login_by_the_name_alone_is_pointed_out(teacher):
    grade(teacher, "Name,Login", ["Jo Kim,jo"], work("lab1-jo/", 1, 60))
    said = grade(teacher, "Name,Login", ["Jo Kim,kim"], work("lab2-kim/", 2))
    assert marks(teacher) == {"Jo Kim": "60,100"} and "gets the marks of jo" in said


def test_a_real_login_that_looks_like_a_placeholder_keeps_its_record(teacher):
    grade(teacher, "Name,Login", ["Ann Lee,none"], work("lab1-none/", 1, 60))
    grade(teacher, "Name,Login", ["Ann Roe,none"], work("lab2-none/", 2))
    assert marks(teacher) == {"Ann Roe": "60,100"}


def test_two_of_moodle_s_participants_may_have_one_address(teacher):
    people = [("Ann Lee", "home"), ("Bob Roe", "home")]
    for lab in 1, 2:
        works = moodle(f"Ann Lee_{lab}1", lab), moodle(f"Bob Roe_{lab}2", lab, 40)
        sheet = teacher.write("w.csv", worksheet(10 * lab + 1, ["", ""], people))
        teacher.grade(teacher.download(f"{lab}.zip", *works), "--roster", sheet)
    assert list(teacher.marks().values()) == [["100", "100"], ["40", "40"]]


@pytest.mark.parametrize("sid", ["n/a", "123456"])
def test_gradescope_s_students_may_have_one_id(teacher, sid):
    for lab in 1, 2:
        files = {"submission_metadata.yml": ""}
        for number, (name, points) in enumerate([("ann", 100), ("bob", 40)], 10 * lab):
            submitter = f"{{':name': {name}, ':sid': {sid}, ':email': {name}@x.org}}"
            files["submission_metadata.yml"] += (
                f"submission_{number}:\n  :submitters: [{submitter}]\n"
            )
            files |= work(f"submission_{number}/", lab, points)
        teacher.grade(teacher.download(f"{lab}.zip", files))
    assert list(teacher.marks().values()) == [["100", "100"], ["40", "40"]]


def test_a_placeholder_in_a_record_of_1_7_0_joins_nothing(teacher):
    teacher.resume("placeholders", "1.7.0")
    grade(teacher, "Name,Login,Email", ["Cy Wu,n/a,-", "Di"], work("Di/", 2))
    assert marks(teacher)["Cy Wu"] == ","
