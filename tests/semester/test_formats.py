"""One OUT in the hands of several releases: the record's format, and records set aside."""

import hashlib
import json

import pytest

from tests.semester.released import FORMATS
from tests.semester.works import RUBRIC, canvas, moodle, work
from tests.tools.commands import python

# It prints the format's number, and then all that the record and results.json store.
STORED = """
import dataclasses, typing
from labtools.grading.engine.grade import Options
from labtools.semester.storage import basis
from labtools.semester.storage import record

def shape(kind):
    if dataclasses.is_dataclass(kind):
        return sorted((field.name, shape(field.type)) for field in dataclasses.fields(kind))
    return [shape(part) for part in typing.get_args(kind)] or getattr(kind, "__name__", "")

print(record.FORMAT, shape(record.Account), sorted(basis.basis(1, Options([1], []), [])))
"""
# An older grader would drop a field that it lacks. So raise results.VERSION, and add a row here.
DIGESTS = {15: "0de692a5ba43", 16: "8410a4b5a6aa"}


def stored_today():
    number, shape = python("-c", STORED).stdout.strip().split(" ", 1)
    return int(number), hashlib.sha256(shape.encode()).hexdigest()[:12]


@pytest.mark.slow
def test_the_stored_fields_change_only_with_the_format_s_number():
    number, digest = stored_today()
    assert DIGESTS[number] == digest


def test_a_field_that_is_no_longer_known_is_no_damage(teacher):
    teacher.grade(teacher.download("week1.zip", work("ann/")))
    path = teacher.out / "record/ann.json"
    path.write_text(path.read_text().replace('"receipt": {', '"gone": 1, "receipt": {"too": 2, '))
    assert "damaged" not in teacher.grade("week1.zip") and teacher.graded == 0


def test_each_earlier_format_is_among_the_stored_ones(teacher):
    teacher.grade(teacher.download("week1.zip", work("ann/")))
    todays = json.loads((teacher.out / "record/ann.json").read_bytes())["format"]
    assert set(range(1, todays)) <= set(FORMATS.values())


def test_three_releases_in_turn_lose_no_mark(teacher):
    teacher.resume("two_releases_in_turn", "1.5.0")
    teacher.download("later.zip", canvas("cy_3", 40, 2), canvas("di_4", 41, 2))
    said = teacher.grade("later.zip")
    assert "bob_2: Lab 1: changed from 40 to 100 (new submission" in said
    assert "(1.5.0 for ann_1, bob_2; " in said and "(1.4.0 or earlier for ann_1; " in said
    marks = [["60", "100"], ["100", "60"], ["40", "100"], ["", "100"]]
    assert list(teacher.marks().values()) == marks
    # By this number, those releases refuse OUT.
    records = [json.loads(path.read_bytes()) for path in teacher.out.glob("record/*.json")]
    assert min(record["format"] for record in records) > FORMATS["1.5.0"]


@pytest.mark.parametrize("downloads", ["folders", "Moodle"])
def test_rows_that_a_roster_and_old_reports_have_opened_since_are_joined(teacher, downloads):
    teacher.resume(f"two_releases_with_a_roster/{downloads}", "1.5.0")
    teacher.grade("Bob2.zip", "--roster", teacher.folder / "class.csv")
    assert list(teacher.marks().values()) == [["100", "100"]] * 2


def forget(teacher, subs, *more):
    """Grade as a release does that can read neither the records nor the results in OUT."""
    records = {path: path.read_bytes() for path in teacher.out.glob("record/*.json")}
    for path in *records, *teacher.out.glob("*/results.json"):
        path.unlink()
    teacher.grade(subs, *more)
    for path, content in records.items():
        path.with_suffix(".1.damaged").write_bytes(content)


def history(teacher, name):
    stored = json.loads((teacher.out / f"record/{name}.json").read_bytes())
    return [(entry["work"], entry["points"]) for entry in stored["history"]]


def test_a_record_is_taken_back_once_and_its_override_stays_with_its_submission(teacher):
    teacher.decide("ann,1,10")
    teacher.grade(teacher.download("week1.zip", work("ann/", 1, 0), work("bob/", 1, 60)))
    forget(teacher, teacher.download("appeal.zip", work("ann/")))
    assert teacher.marks() == {"ann": ["10"]}
    assert "records of ann, bob aside" in teacher.grade("week1.zip", status=2)
    assert teacher.marks() == {"ann": ["held"], "bob": ["60"]}
    assert "aside" not in teacher.grade("week1.zip", status=2)


def test_an_old_download_has_not_undone_an_appeal(teacher):
    teacher.grade(teacher.download("week1.zip", work("ann/", 1, 40)))
    teacher.grade(teacher.download("appeal.zip", work("ann/")))
    forget(teacher, "week1.zip")
    assert "changed from 40 to 100 (restored record)" in teacher.grade("week1.zip")


def test_new_groups_have_not_moved_a_mark(teacher):
    def roster(ann, bob):
        return "--roster", teacher.write("class.csv", f"Name,Group\nAnn,{ann}\nBob,{bob}\n")

    teacher.download("week1.zip", work("red/", 1, 60), work("blue/"))
    teacher.grade("week1.zip", *roster("red", "blue"))
    forget(teacher, "week1.zip", *roster("blue", "red"))
    assert "from 100 to 60 (restored record)" in teacher.grade("week1.zip", *roster("blue", "red"))
    assert teacher.marks() == {"Ann": ["60"], "Bob": ["100"]}


@pytest.mark.parametrize("points, counts", [("60", 40), ("70", 110)])
def test_a_second_mark_of_the_same_files_counts_only_with_a_new_rubric(upgraded, points, counts):
    upgraded.write("rubric.csv", RUBRIC.replace("60", points))
    forget(upgraded, "week1.zip")
    said = upgraded.grade(upgraded.download("week2.zip", canvas("ann_1", 20, 2)))
    assert f"to {counts} (" in said and upgraded.marks()["ann_1"][0] == str(counts)


@pytest.mark.parametrize(
    "later, rows",
    [
        ([moodle("Ann_7", 2)], [["60", "100"]]),
        ([moodle("Ann_7", 1)], [["60"], ["100"]]),
        ([moodle("Ann_7", 2), moodle("Ann_8", 2, 40)], [["60", ""], ["", "100"], ["", "40"]]),
    ],
    ids=["next week", "a namesake", "two namesakes"],
)
def test_a_name_joins_two_records_only_if_it_is_one_student_s(teacher, later, rows):
    teacher.grade(teacher.download("week1.zip", moodle("Ann_1", 1, 60)))
    forget(teacher, teacher.download("later.zip", *later))
    teacher.grade("later.zip")
    assert list(teacher.marks().values()) == rows


def test_rows_that_were_apart_stay_apart(teacher):
    teacher.grade(teacher.download("week1.zip", moodle("Ann_1", 1, 60), moodle("Ann_2")))
    teacher.grade(teacher.download("mail.zip", work("Ann/", 2)))
    before = teacher.marks()
    forget(teacher, teacher.download("late.zip", work("bob/")))
    teacher.grade("late.zip")
    assert len(before) == 3 and teacher.marks() == before | {"bob": ["100", ""]}


@pytest.mark.slow
def test_a_run_that_is_killed_while_it_takes_records_back_loses_nothing(teacher):
    roster = "--roster", teacher.write("class.csv", "Name,ID\nAnn,1\nBob,2\n")
    teacher.grade(teacher.download("week1.zip", work("ann/", 1, 60), work("bob/", 1, 0)), *roster)
    forget(teacher, teacher.download("appeal.zip", work("2/")), *roster)
    for _ in teacher.killed_at_each_write("appeal.zip", *roster):
        assert teacher.marks() == {"ann": ["60"], "bob": ["100"]}
        assert history(teacher, "bob") == [(1, 0), (2, 100)]
