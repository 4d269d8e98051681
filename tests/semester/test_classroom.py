"""Rosters with logins, and the folders of Classroom 50 and GitHub Classroom."""

import shutil

import pytest

from labtools.semester.storage.record import Semester
from tests.grading.samples import put
from tests.semester.test_holds import LEAVE, follow
from tests.semester.works import canvas, work

HEADER = "identifier,github_username,github_id,name"
ANN = "ann@example.org"
MARY = "0042"
BOB = "Bob Ray"
CY = "Cy"
# Bob's profile has the name of Cy, who has not linked an account.
CLASS = f"{ANN},ann,1,", f"{MARY},Mary-Ann,2,Mary", f"{BOB},bob,3,Cy", f"{CY},,,"


def roster(teacher, rows=CLASS, teams=()):
    rows = [HEADER, *rows]
    if teams:
        rows = map(",".join, zip(rows, ["group_name", *teams], strict=True))
    text = "".join('"' + row.replace(",", '","') + '"\n' for row in rows)
    return "--roster", teacher.write("classroom_roster.csv", text)


def clone(teacher, assignment, points, lab=1, into=""):
    into = into or f"{assignment}-submissions"
    for owner, worth in points.items():
        for name, text in work(f"{into}/{assignment}-{owner}/", lab, worth).items():
            teacher.write(name, text)
    return into


def filled(teacher):
    """Return the marks in the gradebook, of the students who have any."""
    header, *rows = teacher.table()
    first = next(i for i, title in enumerate(header) if title.startswith("Lab"))
    return {row[0]: ",".join(row[first:]) for row in rows if any(row[first:])}


def test_a_student_has_one_row_through_weeks_a_late_submission_and_a_pull(teacher):
    listed = roster(teacher)
    teacher.grade(clone(teacher, "net", {"ann": 100, "mary-ann": 60}), *listed)
    teacher.grade(clone(teacher, "net-tcp", {"ANN": 40, "Mary-Ann": 100}, 2), *listed)
    teacher.grade(clone(teacher, "net-tcp", {"bob": 60}, 2, into="late"), *listed)
    said = teacher.grade(clone(teacher, "net", {"mary-ann": 100}), *listed)
    assert teacher.graded == 1 and "from 60 to 100" in said
    assert filled(teacher) == {ANN: "100,40", MARY: "100,100", BOB: ",60"}
    assert [",".join(row[:4]) for row in teacher.table()] == [HEADER, *CLASS]
    assert set(teacher.marks()) == {ANN, MARY, BOB, CY}


@pytest.mark.parametrize("others", [{}, {"bob": 40}])
@pytest.mark.parametrize(
    "archive, folder, subs",
    [
        ("", "subs/a-b-submissions/", "subs"),
        ("week.zip", "a-b-submissions/", "week.zip"),
        ("subs/week.zip", "a-b-submissions/", "subs"),
        ("subs/a-b-submissions.zip", "a-b-submissions/", "subs"),
        ("subs/a-b-submissions.zip", "", "subs"),
        ("a-b-submissions.zip", "", "a-b-submissions.zip"),
    ],
)
def test_the_clones_may_be_inside_subs_or_zipped(teacher, archive, folder, subs, others):
    points = {"mary-ann": 60, **others}
    if archive:
        teacher.download(
            archive, *(work(f"{folder}a-b-{login}/", 1, points[login]) for login in points)
        )
    else:
        clone(teacher, "a-b", points, into=folder)
    teacher.grade(subs, *roster(teacher))
    assert filled(teacher) == {MARY: "60"} | ({BOB: "40"} if others else {})


@pytest.mark.parametrize("into", ["", "renamed"])
@pytest.mark.parametrize("stranger", ["jo-ann", "ann-1", "an-n", "Cy"])
def test_a_stranger_has_a_row_until_the_roster_links_the_username(teacher, stranger, into):
    subs = clone(teacher, "udp", {"bob": 100, "mary-ann": 60, stranger: 40}, into=into)
    said = teacher.grade(subs, *roster(teacher), status=2)
    assert "a row of its own" in said and (f"may belong to {ANN}" in said) == (stranger == "ann-1")
    assert filled(teacher) == {BOB: "100", MARY: "60"}
    teacher.grade(subs, *roster(teacher, [*CLASS[:3], f"{CY},{stranger},4,"]))
    assert filled(teacher)[CY] == "40" and len(teacher.marks()) == 4 and not teacher.graded


def test_a_lone_folder_counts_only_if_its_assignment_is_clear(teacher):
    teacher.grade(clone(teacher, "lab-2", {"mary-ann": 60}, 2, into="one"), *roster(teacher))
    teacher.grade(clone(teacher, "udp", {"jo-ann": 40}, into="two"), *roster(teacher), status=2)
    assert filled(teacher) == {MARY: ",60"}


def test_an_assignment_in_a_renamed_folder_may_begin_like_an_earlier_one(teacher):
    for lab, name in enumerate(["net", "net-tcp"], 1):
        subs = clone(teacher, name, {"ann": 60, "bob": 40}, lab, into=f"week{lab}")
        teacher.grade(subs, *roster(teacher))
    assert filled(teacher) == {ANN: "60,60", BOB: "40,40"}


def test_a_name_that_fits_two_students_is_pointed_out(teacher):
    listed = roster(teacher, [*CLASS, "Di,ann,1,", "Ed,bob-1,5,", "Flo,cy,6,"])
    said = teacher.grade(clone(teacher, "udp", {"ann": 60, "bob-1": 40}), *listed, status=2)
    assert f"may belong to {ANN} or Di" in said and f"second repository of {BOB}" in said
    assert filled(teacher) == {"Ed": "40"}
    teacher.download("appeal.zip", work("cy/"))
    assert "may belong to Flo or Cy" in teacher.grade("appeal.zip", *listed, status=2)


def test_overrides_and_own_folders_take_a_username_or_an_identifier(teacher):
    teacher.decide("mary-ann,1,,-1", "42,1,,-2", "udp-ann,1,7", "bob,1,8", "Cy,1,9")
    teacher.grade(clone(teacher, "udp", {"ann": 60, "Mary-Ann": 60}), *roster(teacher))
    assert filled(teacher) == {ANN: "7", MARY: "57", BOB: "8", CY: "9"}
    teacher.download("mail.zip", work("MARY-ANN/", 2), work(f"{BOB}/", 2, 40))
    teacher.grade("mail.zip", *roster(teacher))
    assert filled(teacher) == {ANN: "7,", MARY: "57,100", BOB: "8,40", CY: "9,"}


def test_after_a_run_without_the_roster_the_joined_mark_is_held_and_then_a_change(teacher):
    teacher.decide("bob,1,0")
    teacher.grade(clone(teacher, "udp", {"ann": 100}), *roster(teacher))
    subs = clone(teacher, "udp", {"bob": 60})
    teacher.grade(subs, "--reset", "roster")
    follow(teacher.grade(subs, *roster(teacher), status=2), LEAVE)
    teacher.grade(subs)
    assert filled(teacher)[BOB] == "60" and "Changed marks: 1" in teacher.section("changes")


def test_a_new_username_or_identifier_keeps_the_row(teacher):
    first = clone(teacher, "udp", {"ann": 60, "bob": 40})
    teacher.grade(first, *roster(teacher))
    listed = roster(teacher, [f"{ANN},anna,1,", "Robert,bob,3,"])
    teacher.grade(clone(teacher, "tcp", {"anna": 100, "bob": 0}, 2), *listed)
    teacher.grade(first, *listed)
    assert filled(teacher) == {ANN: "60,100", "Robert": "40,0"} and len(teacher.marks()) == 4


def test_a_student_who_had_picked_the_wrong_identifier_is_pointed_out(teacher):
    subs = clone(teacher, "udp", {"bob": 40})
    teacher.grade(subs, *roster(teacher))
    listed = roster(teacher, [f"{BOB},,,", f"{CY},bob,3,"])
    assert f"{BOB} may have another student's marks" in teacher.grade(subs, *listed)
    shutil.rmtree(teacher.out / BOB)
    (teacher.out / f"record/{BOB}.json").unlink()
    assert "another student" not in teacher.grade(subs, *listed)
    assert filled(teacher) == {CY: "40"}


def test_teams_are_found_by_their_slugs_and_keep_their_members(teacher):
    first = clone(teacher, "udp", {"zoe-s-team": 60, "ann": 40})
    teacher.grade(first)
    teacher.decide("Zoë's Team!,1,,-5", "zoe-s-team,1,,-1")
    teacher.grade(first, *roster(teacher, teams=["Zoë's Team!", "Zoë's Team!", "Ann", ""]))
    assert not teacher.graded
    listed = roster(teacher, teams=["Team 1", "Team 1-1", "Team 1", ""])
    teacher.grade(clone(teacher, "tcp", {"team-1": 100, "team-1-1": 0}, 2), *listed)
    teacher.grade(first, *listed)
    assert filled(teacher) == {ANN: "54,100", MARY: "54,0", BOB: "40,100"}
    assert len(teacher.marks()) == 4


@pytest.mark.slow
def test_rows_that_were_graded_without_a_roster_join_with_all_their_marks(teacher):
    teacher.grade(clone(teacher, "udp", {"ann": 40, "bob": 60}))
    teacher.grade(clone(teacher, "retake", {"ann": 100}))
    teacher.decide("udp-bob,1,,-5")
    last = clone(teacher, "tcp", {"ann": 60}, 2)
    teacher.grade(last)
    for _ in teacher.killed_at_each_write(last, *roster(teacher)):
        assert filled(teacher) == {ANN: "100,60", BOB: "55,"} and len(teacher.marks()) == 4
        with Semester(teacher.out) as term:
            marks = [(entry.lab, entry.work, entry.points) for entry in term.accounts[ANN].history]
        assert sorted(marks) == [(1, 1, 40), (1, 2, 100), (2, 1, 60)]
    assert not teacher.graded


@pytest.mark.parametrize("header", ["username,first_name,last_name", "Login,Name,Notes"])
@pytest.mark.parametrize("form", ["{}", "ds-lab2-{}", "a-b_submissions_2026_05_09_T_14_30/a-b-{}"])
def test_any_list_with_logins_finds_its_folders_and_keeps_namesakes_apart(teacher, header, form):
    teacher.write("subs/scores.csv", "")
    rows = [header, "ann,Jo,", "cy,,"]
    for login, points, more in ("ANN", 40, []), ("mary-ann", 60, ["Mary-Ann,Jo,"]):
        put(teacher.folder / "subs", work(form.format(login) + "/", 1, points))
        teacher.grade("subs", "--roster", teacher.write("class.csv", "\n".join(rows + more)))
    assert filled(teacher) == {"ann": "40", "Mary-Ann": "60"} and len(teacher.marks()) == 3


def test_a_column_of_logins_does_not_part_a_student_from_earlier_work(teacher):
    teacher.grade(teacher.download("week1.zip", canvas("leeann_1", 10)))
    listed = "--roster", teacher.write("class.csv", "Name,ID,Login\nAnn Lee,7,al")
    teacher.grade("week1.zip", *listed)
    teacher.grade(teacher.download("mail.zip", work("al/", 2, 40)), *listed)
    assert teacher.marks() == {"leeann_1": ["100", "40"]}


def test_namesakes_in_a_download_stay_apart_although_the_list_has_the_name_once(teacher):
    works = canvas("leeann_1", 10), canvas("leeann_2", 11, 1, 40), canvas("roebob_3", 12)
    listed = "--roster", teacher.write("class.csv", "Name\nAnn Lee\nBob Roe")
    teacher.grade(teacher.download("week1.zip", *works), *listed, status=2)
    assert teacher.marks() == {"leeann_1": ["100"], "leeann_2": ["40"], "roebob_3": ["100"]}


def test_an_identifier_in_two_rows_is_refused(teacher):
    listed = roster(teacher, [*CLASS, f"{BOB},ray,5,"])
    assert "is in two rows" in teacher.grade(clone(teacher, "udp", {"ray": 0}), *listed, status=2)
