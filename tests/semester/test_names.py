"""A name means one student or group: an exact name goes first, and an unclear one stops the run."""

import pytest

from tests.grading.samples import put
from tests.semester.test_gradebooks import worksheet
from tests.semester.works import moodle, work


def grade(teacher, groups, *works, status=0):
    teacher.download("week1.zip", *works)
    roster = teacher.export("w.csv", worksheet(11, groups))
    return teacher.grade("week1.zip", "--roster", roster, status=status)


def grades(teacher):
    return [row[5] for row in teacher.table()[1:]]


@pytest.mark.parametrize(
    "word, expected",
    [("10", ["20", "0", "20"]), ("12", ["20", "20", "0"]), ("20", ["20", "0", "20"])],
    ids=["a name before a group's id", "a name before a student's id", "an id"],
)
def test_an_override_hits_the_group_with_that_name(teacher, word, expected):
    teacher.decide(f"{word},1,0")
    grade(teacher, ["9", "10", "12"], moodle("9_10"), moodle("10_20"), moodle("12_21"))
    assert grades(teacher) == expected


def test_a_group_that_has_handed_in_nothing_is_not_taken_for_an_id(teacher):
    teacher.decide("10,1,0")
    said = grade(teacher, ["9", "10", ""], moodle("9_10"), status=2)
    assert "the group 10 has not handed in lab 1" in said


def test_an_id_of_both_a_group_and_a_student_stops_the_run(teacher):
    teacher.decide("12,1,0")
    said = grade(teacher, ["Red", "Blue", ""], moodle("Red_12"), moodle("Blue_5"), status=2)
    assert "12 fits several submissions: write one of Bob Roe, Red\n" in said


@pytest.mark.parametrize(
    "name, folder",
    [("Ann & Bob", "Ann amp; Bob"), ("Mo 10:15/B", "Mo 1015B"), ("team_1", "team 1")],
)
def test_an_override_takes_a_group_s_name_as_moodle_shows_it(teacher, name, folder):
    teacher.decide(f"{name},1,50")
    grade(teacher, [name, name, "Owls"], moodle(f"{folder}_5"), moodle("Owls_6"))
    assert grades(teacher) == ["10", "10", "20"]


@pytest.mark.parametrize("one, other", [("1.11", "11.1"), ("A-B", "AB"), ("01", "1")])
def test_groups_whose_names_differ_only_in_signs_are_two(teacher, one, other):
    teacher.decide(f"{other},1,,-10")
    for _ in range(2):
        grade(teacher, [one, other, ""], moodle(f"{one}_5"), moodle(f"{other}_6", 1, 60))
        assert grades(teacher) == ["20", "10", ""]


def test_groups_that_moodle_s_download_calls_alike_stop_the_run(teacher):
    said = grade(teacher, ["A/B", "AB", ""], moodle("AB_5"), moodle("AB_6", 1, 60), status=2)
    assert "fits the groups A/B and AB" in said and not teacher.out.exists()


def test_an_appeal_s_folder_is_not_taken_for_a_group_s_id(teacher):
    grade(teacher, ["9", "10", ""], moodle("9_10", 1, 0), moodle("10_20", 1, 0))
    teacher.grade(put(teacher.folder / "appeal", work("10/")), "--reset", "roster")
    assert list(teacher.marks().values()) == [["0"], ["100"], [""]]


def test_the_name_of_two_students_stops_the_run_also_if_one_has_it_as_a_folder(teacher):
    people = ("Al Lee", "one"), ("Al Lee", "two"), ("Cy Wu", "cy")
    roster = "--roster", teacher.write("w.csv", worksheet(11, ["Red", "Blue", ""], people))
    teacher.download("week1.zip", moodle("Red_5"), moodle("Blue_6"))
    teacher.decide("Al Lee,1,0")
    said = teacher.grade("week1.zip", *roster, status=2)
    assert "write one of" in said and "@example.org, Al Lee (2)" in said


CLASS = "Name,ID,Group\nAnn,1,2\nBob,2,1\nCy,3,1\nDi,4,red\n"


@pytest.mark.parametrize(
    "other_folder, expected", [("4", ["60", "", "", "100"]), ("red", ["", "60", "60", "100"])]
)
def test_the_other_folders_tell_a_student_s_id_from_a_group_s_name(teacher, other_folder, expected):
    put(teacher.folder / "subs", work("1/", 1, 60) | work(f"{other_folder}/"))
    teacher.grade("subs", "--roster", teacher.write("class.csv", CLASS))
    assert [row[3] for row in teacher.table()[1:]] == expected


def test_without_such_a_folder_the_run_stops(teacher):
    put(teacher.folder / "subs", work("1/") | work("2/"))
    said = teacher.grade("subs", "--roster", teacher.write("class.csv", CLASS), status=2)
    assert "the folder 1 fits both a group and a student" in said


def test_a_folder_goes_to_the_student_with_exactly_its_name(teacher):
    put(teacher.folder / "subs", work("Li Na/") | work("Lina/", 1, 60))
    teacher.grade("subs", "--roster", teacher.write("class.csv", "Name\nLina\nLi Na\n"))
    assert teacher.table()[1:] == [["Lina", "60"], ["Li Na", "100"]]
