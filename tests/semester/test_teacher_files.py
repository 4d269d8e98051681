"""The map, the rubric and the overrides, as Excel and Notepad save them."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from labtools.catalog import REPLICATION
from labtools.grading import submissions
from labtools.grading.submissions import Student, Submission, Unusable
from labtools.harness import commands
from labtools.semester.inputs.splitting import Roster
from labtools.semester.overrides.rows import read_map
from tests.grading import samples
from tests.grading.samples import put, result

ROSTER = Roster(
    {
        "Ян": Submission("Ян", Path("Ян")),
        "s1": Submission("s1", Path("s1"), (Student("Doe, Jane", "11", "jane@example.org"),)),
        "s2": Submission("s2", Path("s2"), (Student("Doe, Jane", "012"),)),
    }
)
ROW = {"lab": 1, "test": "file_is_saved", "points": 18, "name": "Ёж", "sentence": "It is saved."}
ENCODINGS = ["utf-8", "utf-8-sig", "utf-16", "utf-16-be"]


@pytest.fixture
def file(tmp_path):
    return lambda content: put(tmp_path, {"file": content}) / "file"


@pytest.mark.parametrize(
    "text",
    [
        "Ян,3,week3/final",
        "submission, lab, folder\nЯн, 3, week3/final\n",
        "SUBMISSION;LAB;PATH;Note\r\nЯн;3;week3\\final;late, but fine\r\n;;;\r\n",
        "Path\tSubmission\tLab\rweek3/final\tЯн\tLab 3\r",
        'sep=;\nSpring term;;\n\nsubmission;lab;path\n"Ян";3,0;"week3/final"',
    ],
)
def test_every_form_of_a_map_gives_the_same(file, text):
    for encoding in ENCODINGS[:3]:
        assert read_map(file(text.encode(encoding)), ROSTER) == {("Ян", 3): "week3/final"}


def test_a_row_may_name_a_student_by_id_or_email(file):
    mapped = read_map(file("12,6b,a\njane@example.org,1,b"), ROSTER)
    assert mapped == {("s2", REPLICATION): "a", ("s1", 1): "b"}


@pytest.mark.parametrize(
    "content, complaint",
    [
        ("s1,1,a\nЯн,3,a".encode("cp1251"), "line 2: the encoding is neither UTF-8 nor UTF-16"),
        (b"PK\x03\x04", "is a workbook"),
        ("Яна,3,a", r"names no submission: Яна \(did you mean Ян\?\)"),
        ("Doe, Jane;3;a", "fits several submissions: write one of s1, s2"),
        ("s1,9,a", "expected a lab from 1 to 6"),
        ("s1,3", "there is no 'path'"),
        ("s1,3,a\n11,3,b", "line 2: an earlier row names a"),
        ('s1,3,"a\ns2,3,b', "closing quote"),
        ("s1,3,a\nsubmission,lab,path,path", "'path' is there twice"),
    ],
)
def test_an_unclear_map_is_refused_with_the_cause(file, content, complaint):
    with pytest.raises(Unusable, match=complaint):
        read_map(file(content), ROSTER)


@pytest.mark.parametrize(
    "text",
    [
        json.dumps([ROW | {"points": "18", "lab": "1", "note": "mine", "part": None}]),
        json.dumps([{key.upper(): value for key, value in ROW.items()}], ensure_ascii=False),
        "Lab;Test;Points;Name;Sentence;Reference\r\n1;file_is_saved;18,0;Ёж;It is saved.;FALSE",
    ],
)
def test_every_form_of_a_rubric_gives_the_same(file, text):
    for encoding in ENCODINGS:
        (test,) = submissions.read_rubric(file(text.encode(encoding)))
        assert test == type(test)(**ROW, milestone=test.milestone, outcome=test.outcome)


def test_a_row_with_only_points_has_the_words_of_the_default_rubric(file):
    default = submissions.read_rubric(submissions.DEFAULT_RUBRIC)[0]
    rubric = file(f"lab,test,points\n{default.lab},{default.test},99")
    assert submissions.read_rubric(rubric) == [replace(default, points=99)]


@pytest.mark.parametrize(
    "content, complaint",
    [
        ([ROW | {"points": "many"}], "row 1: 'points' must be a number"),
        ([ROW | {"points": "1,000"}], "must be a number"),
        ([ROW | {"points": float("nan")}], "must be a number"),
        ([ROW | {"points": -1}], "cannot be negative"),
        ([ROW, ROW | {"test": "x"}], "row 2: lab 1 has no check 'x'"),
        ([ROW | {"visiblity": "hidden"}], "did you mean 'visibility'"),
        ([ROW | {"visibility": "secret"}], "must be one of visible, hidden"),
        (ROW, "expected a list of rows"),
        ([], "has no checks"),
    ],
)
def test_an_unclear_rubric_is_refused_with_the_cause(file, content, complaint):
    with pytest.raises(Unusable, match=complaint):
        submissions.read_rubric(file(json.dumps(content)))


def read_overrides(file, columns, *rows):
    text = "\n".join([f"submission,lab,{columns}", *(f"s1,1,{row}" for row in rows)])
    return samples.read_overrides(file(text), [result("acks", "passed").test])


@pytest.mark.parametrize(
    "columns, rows, complaint",
    [
        ("points", ["11"], "takes 0 to 10, or 0% to 100%, not 11"),
        ("points", ["101%"], "not 101%"),
        ("points", ["+5"], "use 'adjust'"),
        ("points", ["7,5"], "more cells than the header"),
        ("points", ["1", "2"], "line 3: an earlier row"),
        ("mark", ["5"], "nothing under points"),
        ("point,comment", ["5,fine"], "did you mean 'points'"),
        ("test,points", ["x,1"], "no check 'x'"),
        ("command", ["main.py {1}"], "which it starts: server or client"),
        ("command", ["server.py {prot}"], "is not known"),
        ("command", ["--port {1}"], "expected a command"),
    ],
)
def test_an_override_that_cannot_be_applied_is_refused(file, columns, rows, complaint):
    with pytest.raises(Unusable, match=complaint):
        read_overrides(file, columns, *rows)


def test_a_command_gets_the_arguments_of_the_task(file):
    rows = "server,python3 main.py --at {host}:{port}", ",client.py {3} {2} {host} {port}"
    lines = read_overrides(file, "program,command", *rows).of("s1", 1).commands
    assert commands.arguments(lines["server"], [80]) == ["main.py", "--at", "127.0.0.1:80"]
    assert commands.arguments(lines["client"][1:], ["h:80", "a b", "c"]) == ["c", "a b", "h", "80"]
