"""One OUT in the hands of several releases: the record's format, and records set aside."""

import hashlib
import json
from unittest import mock

import pytest

from labtools.catalog import ROOT
from tests.grading.samples import contents
from tests.grading.term.works import RUBRIC, canvas, moodle, work
from tests.support.marks import next_stage
from tests.support.releases import LATEST, unpacked
from tests.tools.commands import python

V1_4 = "16cfb94"
V1_5 = "8452a99"
# It prints the format's number, and then all that the record and results.json store.
STORED = """
import dataclasses, typing
from labtools.grading.engine.grade import Options
from labtools.grading.term import basis, record

def shape(kind):
    if dataclasses.is_dataclass(kind):
        return sorted((field.name, shape(field.type)) for field in dataclasses.fields(kind))
    return [shape(part) for part in typing.get_args(kind)] or getattr(kind, "__name__", "")

print(record.FORMAT, shape(record.Account), sorted(basis.basis(1, Options([1], []), [])))
"""
# An older grader takes an unknown field for damage. So raise results.VERSION, and add a row here.
DIGESTS = {
    4: "b939e73f4e98",
    5: "ade603c4be64",
    6: "77d9cf3604b2",
    7: "570fa8473719",
    8: "77ef9dc53abb",
    9: "bc03c8e38b4f",
    10: "76319263813a",
    11: "23f1b62778b2",
    12: "23f1b62778b2",  # Only settings.json has new fields.
    13: "79886bc922e7",
}


def stored_by(tree):
    number, shape = python("-c", STORED, cwd=tree).stdout.strip().split(" ", 1)
    return int(number), hashlib.sha256(shape.encode()).hexdigest()[:12]


@next_stage
def test_the_stored_fields_change_only_with_the_format_s_number():
    number, digest = stored_by(ROOT)
    assert DIGESTS[number] == digest
    released, released_digest = stored_by(unpacked(LATEST))
    assert number > released or digest == released_digest


@pytest.mark.slow
# formats 4 to 12, the last in two releases
@pytest.mark.parametrize(
    "commit",
    [
        "a9f6c2b",
        "d73d7a6",
        "b9e0069",
        "1255a9c",
        "4203d1b4",
        "9ee315ae",
        "eb4ea1c9",
        "ba208116",
        "5be9efe4",
        "e153c9eb",
    ],
)
def test_a_record_of_an_earlier_format_is_continued(teacher, commit):
    teacher.download("week1.zip", canvas("ann_1", 10, 1, 60))
    teacher.download("late.zip", canvas("ann_1", 20))
    teacher.grade_with(commit, "week1.zip")
    assert "ann_1: Lab 1: changed from 60 to 100" in teacher.grade("late.zip")


@pytest.mark.slow
def test_that_comparison_tells_the_two_kinds_of_format_3_apart():
    number_1_4, digest_1_4 = stored_by(unpacked(V1_4))
    number_1_5, digest_1_5 = stored_by(unpacked(V1_5))
    assert number_1_4 == number_1_5 == 3 and digest_1_4 != digest_1_5


@pytest.mark.slow
def test_three_releases_in_turn_lose_no_mark(teacher):
    teacher.download("week1.zip", canvas("ann_1", 10, 1, 60), canvas("bob_2", 11, 1, 40))
    teacher.download("week2.zip", canvas("ann_1", 20, 2), canvas("bob_2", 21, 2, 60))
    teacher.download("late.zip", canvas("bob_2", 30), canvas("cy_3", 31, 1, 40))
    teacher.download("later.zip", canvas("cy_3", 40, 2), canvas("di_4", 41, 2))
    teacher.grade_with(V1_4, "week1.zip")
    teacher.grade_with(V1_5, "week2.zip")
    assert "was damaged" in teacher.grade_with(V1_4, "late.zip")
    teacher.grade_with(V1_5, "late.zip")
    said = teacher.grade("later.zip")
    assert "bob_2: Lab 1: changed from 40 to 100 (new submission" in said
    assert "(1.5.0 for ann_1, bob_2; " in said and "(1.4.0 or earlier for ann_1; " in said
    marks = [["60", "100"], ["100", "60"], ["40", "100"], ["", "100"]]
    assert list(teacher.marks().values()) == marks
    before = contents(teacher.out)
    for release in V1_4, V1_5:
        assert "from a newer grader" in teacher.grade_with(release, "late.zip", status=2)
    assert contents(teacher.out) == before


@pytest.mark.slow
@pytest.mark.parametrize(
    "hand_in",
    [
        lambda name, lab: work(f"{name.lower()}/", lab),
        lambda name, lab: moodle(f"{name}_{lab}", lab),
    ],
    ids=["folders", "Moodle"],
)
def test_rows_that_a_roster_and_old_reports_have_opened_since_are_joined(teacher, hand_in):
    roster = "--roster", teacher.write("class.csv", "Name,ID\nAnn,8\nBob,9\n")
    for release, name, lab in (
        (V1_5, "Ann", 1),
        (V1_5, "Ann", 2),
        (V1_4, "Bob", 1),
        (V1_5, "Bob", 2),
    ):
        subs = teacher.download(f"{name}{lab}.zip", hand_in(name, lab))
        teacher.grade_with(release, subs, *roster, status=mock.ANY)
    teacher.grade(subs, *roster)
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
    assert "records of ann, bob aside" in teacher.grade("week1.zip")
    assert teacher.marks() == {"ann": ["100"], "bob": ["60"]}
    assert "was for submission 1" in teacher.section("review")
    assert "aside" not in teacher.grade("week1.zip")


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
