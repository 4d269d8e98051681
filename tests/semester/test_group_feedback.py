"""In Moodle's group assignments, a report reaches only the students whose report it is."""

import re

import pytest

from tests.grading.samples import put
from tests.semester.test_gradebooks import anonymous, feedback, with_grades, worksheet
from tests.semester.works import moodle, work

TEAMS = "Red", "Red", "Blue"
SHEET = worksheet(11, TEAMS)
RED = {"7": "Red: 60"}
BLUE = {"12": "Blue: 100"}  # Bob, who is in Red, has the id 12 too.


def grade(teacher, subs, roster=SHEET, status=0):
    """Grade lab 1; return the students whom feedback.zip is said to leave out."""
    path = teacher.export("roster.csv", roster)
    said = teacher.grade(subs, "--labs", "1", "--roster", path, status=status)
    lists = re.findall(r"feedback.zip leaves out (.*?):", said)
    return set(re.findall(r"Ann|Bob|Cy", " ".join(lists)))


def sent(teacher):
    """Return the heading of each report in feedback.zip, by the number that Moodle reads."""
    if not (teacher.out / "feedback.zip").exists():
        return {}
    files = feedback(teacher)
    headings = {}
    for name, page in files.items():
        headings[name.split("_")[1]] = re.search(r"<h1>(.*?) of ", page.decode())[1]
    assert len(headings) == len(files)
    return headings


@pytest.fixture
def week1(teacher):
    teacher.download("week1.zip", moodle("Red_7", 1, 60), moodle("Blue_12"))
    assert not grade(teacher, "week1.zip")
    return teacher


def test_each_group_gets_one_report_under_its_own_id(week1):
    assert sent(week1) == RED | BLUE
    assert "Do not upload it to Moodle 4.1.0" in (week1.out / "index.html").read_text("utf-8")


def test_a_download_without_folders_has_the_group_s_id_too(teacher):
    grade(teacher, teacher.download("week1.zip", work("Red_7_assignsubmission_file_", 1, 60)))
    assert sent(teacher) == RED


def test_groups_get_their_reports_with_blind_marking(teacher):
    blind = anonymous(SHEET)
    teacher.download("week1.zip", moodle("Red_7", 1, 60), moodle("Blue_12"))
    for _ in range(2):
        grade(teacher, "week1.zip", blind)
        assert sent(teacher) == RED | BLUE


def test_moodle_4_0_gets_a_report_for_each_member_also_after_an_appeal(teacher):
    owners = "Red-Ann Lee_11", "Red-Bob Roe_12"
    copies = [work(f"{owner}_assignsubmission_file_/", 1, 60) for owner in owners]
    grade(teacher, teacher.download("week1.zip", *copies))
    assert sent(teacher) == {"11": "Ann Lee: 60", "12": "Bob Roe: 60"}
    assert not grade(teacher, put(teacher.folder / "appeal", work("Bob Roe/")))
    assert sent(teacher) == {"11": "Ann Lee: 60", "12": "Bob Roe: 100"}


def test_students_without_a_group_are_left_out(teacher):
    teacher.download("week1.zip", moodle("Standard-Gruppe"), moodle("Blue_12"))
    roster = worksheet(11, ["Standard-Gruppe", "Standard-Gruppe", "Blue"])
    assert grade(teacher, "week1.zip", roster) == {"Ann", "Bob"}
    assert sent(teacher) == BLUE


@pytest.mark.parametrize("row", ["Bob Roe,1,,-20", "Ann Lee,1,,,Get well soon"])
def test_one_member_s_override_does_not_reach_the_group(week1, row):
    week1.decide(row)
    assert grade(week1, "week1.zip") == {"Ann", "Bob"}
    assert sent(week1) == BLUE


def test_a_group_s_override_is_in_its_report(week1):
    week1.decide("Red,1,,5,Well explained")
    assert not grade(week1, "week1.zip")
    assert sent(week1) == {"7": "Red: 65"} | BLUE


@pytest.mark.parametrize("folder", ["Bob Roe/", "Bob Roe_12_assignsubmission_file/", "Red/"])
def test_an_appeal_without_the_group_s_id_is_left_out(week1, folder):
    assert grade(week1, put(week1.folder / "appeal", work(folder))) == {"Ann", "Bob"}
    assert sent(week1) == BLUE


def test_an_appeal_in_a_folder_with_the_download_s_name_reaches_the_group(week1):
    assert not grade(week1, put(week1.folder / "appeal", moodle("Red_7")))
    assert sent(week1) == {"7": "Red: 100"} | BLUE


def test_a_member_whose_cell_keeps_another_grade_keeps_the_group_s_report_back(week1):
    assert "Bob" in grade(week1, "week1.zip", with_grades(SHEET, 17))  # The cell is Ann's.
    assert sent(week1) == BLUE


def test_a_report_that_is_kept_back_still_shows_that_moodle_takes_the_ids_of_groups(week1):
    appeal = put(week1.folder / "appeal", moodle("Bob Roe_12"))
    grade(week1, appeal, with_grades(SHEET, 17, "", 17))
    assert not sent(week1)  # Blue would get Bob's report.


def test_a_member_s_id_is_not_used_before_a_download_shows_that_moodle_takes_it(teacher):
    assert grade(teacher, put(teacher.folder / "mail", work("Bob Roe/"))) == {"Bob"}
    assert not sent(teacher)


def test_a_student_who_has_changed_groups_does_not_get_the_new_group_s_report(week1):
    assert grade(week1, "week1.zip", worksheet(11, ["Red", "Blue", "Blue"])) == {"Bob", "Cy"}
    assert sent(week1) == RED


def test_a_group_s_retake_has_no_reports_of_the_first_assignment(week1):
    grade(week1, week1.download("retake.zip", moodle("Red_7")), worksheet(21, TEAMS))
    assert sent(week1) == {"7": "Red: 100"}


def test_ids_of_students_and_of_groups_are_never_in_one_zip(week1):
    grade(week1, week1.download("retake.zip", moodle("Cy Wu_23", 1, 40)), worksheet(21))
    assert sent(week1) == {"23": "Cy Wu: 40"}
    assert grade(week1, "week1.zip") == {"Cy"}
    assert sent(week1) == RED


def test_a_group_that_the_worksheet_lacks_is_not_sent_to_the_student_with_its_id(teacher):
    grade(teacher, teacher.download("week1.zip", moodle("Blue_12")), worksheet(11), status=2)
    assert not sent(teacher)


def test_a_class_list_does_not_tell_who_is_in_moodle_s_groups(week1):
    roster = "Name,Group\nAnn Lee,Red\nBob Roe,Red\nCy Wu,Blue"
    assert grade(week1, "week1.zip", roster) == {"Ann", "Bob", "Cy"}
    assert not sent(week1)


@pytest.mark.parametrize(
    "name, in_download",
    [
        ("Ann & Bob", "Ann amp; Bob"),
        ("R&D", "Ramp;D"),
        ("A -> B", "A -gt; B"),
        ("1 < 2", "1 lt; 2"),
        ("Camp; site", "Camp; site"),
        ("Ann & Bob", "Ann & Bob"),  # The teacher has renamed the folder.
    ],
)
def test_a_group_is_found_although_moodle_has_escaped_its_name(teacher, name, in_download):
    teacher.download("week1.zip", moodle(f"{in_download}_7", 1, 60), moodle("Blue_12"))
    assert not grade(teacher, "week1.zip", worksheet(11, (name, name, "Blue")))
    assert [row[5] for row in teacher.table()[1:]] == ["12", "12", "20"]
    assert sent(teacher).keys() == {"7", "12"}


def test_an_escaped_name_is_not_taken_for_that_of_another_group(teacher):
    teacher.download("week1.zip", moodle("Team 1 amp; 2_7", 1, 60), moodle("Team 12_8"))
    grade(teacher, "week1.zip", worksheet(11, ("Team 1 & 2", "Team 1 & 2", "Team 12")))
    assert [row[5] for row in teacher.table()[1:]] == ["12", "12", "20"]
    assert sent(teacher).keys() == {"7", "8"}


def test_an_appeal_under_a_group_s_real_name_replaces_the_mark_from_its_escaped_name(teacher):
    roster = worksheet(11, ("R&D", "R&D", "Blue"))
    grade(teacher, teacher.download("week1.zip", moodle("Ramp;D_7", 1, 60)), roster)
    # Cy has joined the group since, and gets no mark for its earlier work.
    grade(teacher, put(teacher.folder / "appeal", moodle("R&D_7")), roster.replace("Blue", "R&D"))
    assert [row[5] for row in teacher.table()[1:]] == ["20", "20", ""]


def test_the_members_get_the_mark_that_1_13_recorded_under_the_escaped_name(teacher):
    teacher.resume("escaped_group_name", "1.13.0")
    grade(teacher, "week1.zip", worksheet(11, ("R&D", "R&D", "Blue")))
    assert teacher.marks() == {"Ann Lee": ["60"], "Bob Roe": ["60"], "Cy Wu": [""]}
