"""Work that the record has seen does not become new, and nothing of it is lost."""

import json
import os
from functools import partial

import pytest

from tests.grading.samples import put
from tests.semester.works import RUBRIC, canvas, moodle, work

FORMS = {
    "Canvas": partial(canvas, "bob_2", 11),
    "Moodle": partial(moodle, "bob_2"),
    "folders": partial(work, "bob/"),
}
each_form = pytest.mark.parametrize("bobs", FORMS.values(), ids=FORMS)


def appeal(teacher, folder="appeal"):
    for name, text in work(f"{folder}/bob/").items():
        teacher.write(name, text)


def marks(teacher):
    return [points for [points] in teacher.marks().values()]


def sources(teacher):
    works = json.loads((teacher.out / "record/bob.json").read_bytes())["works"]
    result = []
    for stored in works:
        result.append({f"bob/{name}": text for name, text in stored["sources"].items()})
    return result


@each_form
@pytest.mark.parametrize("name", ["first submissions.zip", "fresh submissions.zip"])
def test_a_fresh_download_does_not_undo_an_appeal(teacher, bobs, name):
    teacher.download("first submissions.zip", bobs(1, 0))
    teacher.grade("first submissions.zip")
    appeal(teacher)
    teacher.grade("appeal")
    teacher.download(name, bobs(1, 0), work("cy/", 1, 60))
    assert "is submission 1 again, so submission 2 still counts" in teacher.grade(name)
    assert (marks(teacher), teacher.graded) == (["100", "60"], 1)


def test_a_download_that_is_unpacked_over_an_appeal_does_not_undo_it(teacher):
    for points in 0, 100, 0:
        teacher.grade(put(teacher.folder / "subs", work("bob/", 1, points)))
    assert marks(teacher) == ["100"]
    put(teacher.folder / "subs", {"bob/client.py": "# This one counts."})
    assert "changed from 100 to 0 (new submission)" in teacher.grade("subs")


def test_an_unchanged_lab_in_next_week_s_repository_does_not_undo_an_appeal(teacher):
    teacher.download("week1.zip", work("bob/lab1/", 1, 0), work("cy/lab1/"))
    teacher.grade("week1.zip")
    appeal(teacher)
    teacher.grade("appeal")
    teacher.download("week2.zip", work("bob/lab1/", 1, 0), work("bob/lab2/", 2), work("cy/lab1/"))
    teacher.grade("week2.zip")
    assert teacher.marks()["bob"] == ["100", "100"]


@pytest.mark.parametrize("bobs", [FORMS["Canvas"], FORMS["Moodle"]], ids=["Canvas", "Moodle"])
@pytest.mark.parametrize("graded_before", [True, False])
def test_an_appeal_counts_and_is_graded_beside_the_downloads_in_subs(teacher, bobs, graded_before):
    teacher.download("subs/a submissions.zip", bobs(1, 0))
    if graded_before:
        teacher.grade("subs")
    appeal(teacher, "subs")
    teacher.download("subs/b submissions.zip", bobs(1, 0))
    teacher.grade("subs")
    assert marks(teacher) == ["100"]
    teacher.write("rubric.csv", RUBRIC.replace("60", "70"))
    assert "changed from 100 to 110 (rubric)" in teacher.grade("subs")


def test_an_appeal_that_is_older_than_the_only_download_beside_it_is_named(teacher):
    teacher.download("subs/submissions.zip", moodle("bob_2", 1, 0))
    teacher.grade("subs")
    appeal(teacher, "subs")
    teacher.download("subs/submissions.zip", moodle("bob_2", 1, 0))
    teacher.grade("subs", status=2)
    assert "give its file a new date" in teacher.section("review")


def test_earlier_files_that_a_student_uploads_to_canvas_again_are_new_work(teacher):
    for upload, points in (10, 60), (11, 0), (12, 60):
        teacher.grade(teacher.download("submissions.zip", canvas("bob_2", upload, 1, points)))
    assert marks(teacher) == ["60"]


def test_an_earlier_upload_to_canvas_stays_earlier_after_an_appeal(teacher):
    teacher.grade(teacher.download("submissions.zip", canvas("bob_2", 11, 1, 40)))
    appeal(teacher)
    teacher.grade("appeal")
    os.utime(teacher.download("submissions.zip", canvas("bob_2", 10, 1, 0)))
    assert "Needs review" in teacher.grade("submissions.zip", status=2)
    assert marks(teacher) == ["100"]


def test_a_further_program_beside_replaced_work_does_not_bring_that_back(teacher):
    teacher.grade(teacher.download("week1.zip", work("bob/", 1, 0)))
    appeal(teacher)
    teacher.grade("appeal")
    teacher.grade(teacher.download("week2.zip", work("bob/", 1, 0), {"bob/next.py": ""}))
    assert marks(teacher) == ["100"]


def test_a_file_that_was_added_can_be_mended(teacher):
    for files in {}, {"bob/utils.py": "wrong"}, {"bob/utils.py": "right"}:
        teacher.grade(teacher.download("week1.zip", work("bob/"), files))
        assert teacher.graded == 1


def test_the_record_keeps_the_sources_of_replaced_work(teacher):
    teacher.grade(teacher.download("week1.zip", work("bob/", 1, 0)))
    appeal(teacher)
    teacher.grade("appeal")
    assert sources(teacher) == [work("bob/", 1, 0), work("bob/")]


@pytest.mark.parametrize("litter", [".DS_Store", "._server.py", "Thumbs.db", "notes/desktop.ini"])
def test_a_file_manager_s_file_does_not_undo_an_appeal(teacher, litter):
    for name, text in work("subs/bob/", 1, 0).items():
        teacher.write(name, text)
    teacher.grade("subs")
    appeal(teacher)
    teacher.grade("appeal")
    teacher.grade(put(teacher.folder / "subs", {f"bob/{litter}": "a window's place"}))
    assert marks(teacher) == ["100"]


def test_a_digest_of_1_2_0_that_includes_such_a_file_is_recognised(teacher, monkeypatch):
    first = work("bob/lab1/", 1, 0) | {"bob/lab1/Thumbs.db": "pictures"}
    with monkeypatch.context() as earlier:
        earlier.setattr("labtools.semester.downloads.hand_ins.LITTER", ())
        teacher.grade(teacher.download("week1.zip", first, work("cy/lab1/")))
    appeal(teacher)
    teacher.grade("appeal")
    teacher.grade(teacher.download("week2.zip", first, work("bob/lab2/", 2), work("cy/lab1/")))
    assert teacher.marks()["bob"] == ["100", "100"]
