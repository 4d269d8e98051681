"""Once the LMS reveals the names, each student has one record, with its marks and overrides."""

import pytest

from tests.semester.test_gradebooks import PARTICIPANTS, anonymous, with_grades, worksheet
from tests.semester.works import canvas, moodle

ANN = "Ann Lee_11_assignsubmission_file"
BOB = "Bob Roe_12_assignsubmission_file"
NAMELESS_BOB = "Teilnehmerin_22_assignsubmission_file"
JOINED = {ANN: ["100", "60"], BOB: ["40", "70"], "Cy Wu": ["", ""]}
BLIND = anonymous(worksheet(21))


@pytest.fixture
def blind(teacher):
    """A teacher who has lab 1 with names, and has graded lab 2 anonymously, with a penalty."""
    teacher.download("week1.zip", moodle("Ann Lee_11"), moodle("Bob Roe_12", 1, 40))
    teacher.grade("week1.zip", "--roster", teacher.export("1.csv", worksheet(11)))
    teacher.download("blind.zip", moodle("Teilnehmerin_21", 2, 60), moodle("Teilnehmerin_22", 2))
    teacher.download("named.zip", moodle("Ann Lee_21", 2, 60), moodle("Bob Roe_22", 2))
    teacher.decide(f"{NAMELESS_BOB},2,,-30")
    teacher.grade("blind.zip", "--roster", teacher.export("blind.csv", BLIND))
    return teacher


def test_the_participant_s_number_joins_the_records(blind):
    roster = blind.export("2.csv", with_grades(worksheet(21), "12", "14"))
    said = blind.grade("named.zip", "--roster", roster)
    assert (blind.marks(), blind.graded) == (JOINED, 0)
    assert [row[5] for row in blind.table()[1:]] == ["12", "14", ""]
    assert "Needs review: nothing" in blind.section("review") and "erase" not in said
    assert not (blind.out / NAMELESS_BOB).exists()


def test_the_anonymous_download_can_be_graded_again_and_the_names_stay(blind):
    blind.grade("named.zip", "--roster", blind.export("2.csv", worksheet(21)))
    blind.grade("blind.zip", "--roster", blind.folder / "blind.csv")
    assert blind.marks() == JOINED
    assert (blind.out / BOB / "report.md").read_text().startswith("# Bob Roe")


def test_the_worksheet_alone_reveals_a_student_whom_the_download_lacks(blind):
    late = blind.download("late.zip", moodle("Cy Wu_23", 2))
    blind.grade(late, "--roster", blind.export("2.csv", worksheet(21)))
    assert blind.marks() == JOINED | {"Cy Wu": ["", "100"]}


def test_a_participant_is_named_as_in_the_worksheet_and_is_no_double_of_another(teacher):
    teacher.decide("Teilnehmer/in11,1,50")
    for lab in 1, 2:
        teacher.download(f"{lab}.zip", moodle(f"Teilnehmerin_{lab}1", lab))
        roster = teacher.export(f"{lab}.csv", anonymous(worksheet(10 * lab + 1)))
        assert "may be one student" not in teacher.grade(f"{lab}.zip", "--roster", roster)
    marks = teacher.marks()
    assert marks["Teilnehmerin_11_assignsubmission_file"] == ["50", ""]
    assert marks["Teilnehmer_in23"] == ["", ""]


def test_a_student_whose_grade_went_out_anonymously_may_leave_the_course(blind):
    blind.grade("named.zip", "--roster", blind.export("2.csv", with_grades(worksheet(21), 12, 14)))
    without_bob = blind.export("2.csv", worksheet(21, [""], PARTICIPANTS[:1]))
    assert "no row for the marks of: Bob" in blind.grade("named.zip", "--roster", without_bob)


def test_joining_can_be_taken_back(blind):
    before = blind.marks()
    blind.grade("named.zip", "--roster", blind.export("2.csv", worksheet(21)))
    blind.run(f"--undo {blind.out.as_posix()}")
    assert blind.marks() == before


@pytest.mark.slow
def test_a_run_that_is_killed_while_it_joins_loses_nothing(blind):
    for _ in blind.killed_at_each_write(
        "named.zip", "--roster", blind.export("2.csv", worksheet(21))
    ):
        assert blind.marks() == JOINED


@pytest.mark.parametrize(
    "nameless, named",
    [
        (moodle("Participant_22"), moodle("Bob Roe_22")),
        (
            moodle("Participant_22"),
            moodle("Bob Roe_22") | {"Bob Roe_22_assignsubmission_file/a": ""},
        ),
        (canvas("anon_Ab3dE", 10), canvas("roebob_2", 10)),
    ],
    ids=["Moodle", "another upload", "Canvas"],
)
def test_without_a_roster_the_submission_joins_them(teacher, nameless, named):
    teacher.grade(teacher.download("blind submissions.zip", nameless))
    [folder] = teacher.marks()
    teacher.decide(f"{folder},1,,-30")
    teacher.grade("blind submissions.zip")
    teacher.grade(teacher.download("named submissions.zip", named))
    assert list(teacher.marks().values()) == [["70"]] and folder not in teacher.marks()


def test_a_group_is_not_joined_with_the_participant_who_has_its_number(teacher):
    teacher.grade(teacher.download("week1.zip", moodle("Owls_21", 1, 60)))
    teacher.download("week2.zip", moodle("Ann Lee_21", 2))
    teacher.grade("week2.zip", "--roster", teacher.export("2.csv", worksheet(21)))
    assert teacher.marks()["Ann Lee_21_assignsubmission_file"] == ["", "100"]
