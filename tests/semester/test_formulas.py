"""No text in our tables becomes a formula, at whichever delimiter a spreadsheet splits them."""

import csv
import io
import itertools
import re
import shutil

import pytest

from labtools.datatypes.jobs import SIMULATION, Outcome
from labtools.datatypes.simulations import Simulation
from labtools.grading.submissions import Student, tables
from labtools.semester.inputs.class_lists import read_class_list
from labtools.semester.reports.summaries import as_csv
from tests.grading.samples import put
from tests.semester.works import canvas, work


def formulas(text):
    """Return what a spreadsheet could compute at any delimiter, whether it heeds quotes or not."""
    text = text.removeprefix("\ufeff")
    cells = re.split("[,;\t\n]", text.replace('"', ""))
    for delimiter in ",;\t":
        for row in csv.reader(io.StringIO(text), delimiter=delimiter):
            cells += row
    return [cell for cell in cells if cell.lstrip().startswith(tuple("=+-@"))]


@pytest.mark.parametrize(
    "cell, written",
    [
        ("x;=1+1;", "x;'=1+1;"),
        ("x,+A1", "x,'+A1"),
        ("x\t@SUM(A1)", "x\t'@SUM(A1)"),
        ("x\n-A1", "x\n'-A1"),
        ("x\r=A1", "x\r'=A1"),
        ('x; "=A1"', 'x; "\'=A1"'),
        (" \0=A1", " \0'=A1"),
        ("＝A1", "'＝A1"),
        ("-1+A1", "'-1+A1"),
        ("x;-5", "x;'-5"),
    ],
)
def test_a_formula_is_escaped_once_and_reads_back(cell, written):
    assert tables.escape_formulas(["Ann", cell]) == ["Ann", written]
    assert tables.escape_formulas(["Ann", written]) == ["Ann", written]
    assert tables.unescape_formulas(written) == cell


@pytest.mark.parametrize(
    "cell", ["-5", "-2.5", "-2,5", "+3", "-1e-05", "-", "Lee-Roe, Ann", "a@b.org", "a = b; c - d"]
)
def test_numbers_and_ordinary_texts_stay_as_they_are(cell):
    assert list(csv.reader([as_csv(iter([["Ann", cell]]))])) == [["Ann", cell]]


def test_a_number_in_the_first_cell_starts_no_formula_with_the_next_cell():
    assert as_csv(iter([["-5", "1+A1"]])) == "'-5,1+A1\n"


def test_no_short_text_leaves_a_formula_in_any_column():
    for letters in itertools.product(',;\t\n" =x', repeat=4):
        cell = "".join(letters)
        assert formulas(as_csv(iter([[cell, cell, cell]] * 2))) == []


def test_a_formula_that_an_earlier_release_has_escaped_reads_back():
    assert tables.unescape_formulas("' =A1") == " =A1"


def test_a_class_list_with_formulas_gives_the_same_students_when_it_comes_back(teacher):
    text = 'First name,Last name,ID,Group\nAnn,Lee,1,\nx;=1+1;,=A1,-b2,"a,@b"\n'
    put(teacher.folder / "subs", work("Ann Lee/"))
    teacher.grade("subs", "--roster", teacher.write("class.csv", text))
    for name in "gradebook.csv", "summary.csv":
        assert formulas((teacher.out / name).read_text()) == []
    _, line = read_class_list(teacher.out / "gradebook.csv").lines
    assert (line.student, line.groups) == (Student("x;=1+1; =A1", "-b2"), ["a,@b"])


def test_a_summary_without_a_record_gives_back_the_names_as_they_were(teacher):
    put(teacher.folder / "subs", work("-b2/"))
    teacher.grade("subs", "--roster", teacher.write("class.csv", "Name,ID\n=A1;=A2,-b2\n"))
    shutil.rmtree(teacher.out / "record")
    teacher.download("week2.zip", work("ann/", 2))
    teacher.grade("week2.zip", "--reset", "roster")
    assert ["'=A1;'=A2", "'-b2"] in [row[-2:] for row in teacher.table("summary.csv")]


@pytest.mark.parametrize("note, is_named", [("x;=1+1;", True), ("-2.00", False)])
def test_the_file_of_an_lms_keeps_its_cells_and_a_formula_is_named(teacher, note, is_named):
    text = f"Student,ID,Section,Lab 1 (71)\nAnn,1,{note},"
    teacher.download("week1.zip", canvas("ann_1", 10))
    said = teacher.grade("week1.zip", "--roster", teacher.write("canvas.csv", text))
    assert (teacher.out / "gradebook.csv").read_text() == f"{text}100\n"
    assert ("could run as a formula, in the row of: Ann" in said) == is_named


def test_the_name_of_an_exception_in_the_simulation_is_no_formula(teacher):
    teacher.write("rubric.csv", "lab,test,points\n6,old_terms_are_refused,100\n")
    server = "# RequestVote AppendEntries"
    teacher.download("week6.zip", {"ann/lab6/server.py": server, "ann/lab6/client.py": ""})
    finding = Simulation(1, "No exception: x;=1+1;")
    teacher.machine.outcomes[SIMULATION] = [Outcome("passed", simulation=finding)]
    teacher.grade("week6.zip", "--simulate")
    assert teacher.table("summary.csv")[1][-1] == "broken rule: No exception: x;'=1+1;"
