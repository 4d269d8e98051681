"""The download of a whole class becomes one submission for each student."""

import pytest

from labtools.grading.submissions import Student, Unusable, digest, find, unpack
from labtools.semester.inputs.splitting import collect
from tests.grading.samples import lab_files, put, tarred, zipped

LAB = lab_files(1)
METADATA = """\
---
submission_71:
  :submitters:
  - :name: Jane Doe
    :sid: 0123
    :email: jane@example.org
  :created_at: !ruby/object:ActiveSupport::TimeWithZone
    utc: 2026-03-01 10:00:00.000000000 Z
...
submission_72:
  :submitters:
  - :name: Ян Ли
    :sid: '124'
  - :name: Al Roe
    :sid:
"""
EXPORTS = {
    "Moodle": (
        lab_files(1, "Jane Doe_123_assignsubmission_file_/")
        | {"Jane Doe_123_assignsubmission_onlinetext_/onlinetext.html": ""}
        | {"Ян Ли_124_assignsubmission_file/lab.zip": zipped(LAB)},
        {"123": "Jane Doe", "124": "Ян Ли"},
    ),
    "Moodle without folders": (
        lab_files(1, "Jane Doe_123_assignsubmission_file_")
        | {"Jane Doe_124_assignsubmission_file_lab.zip": zipped(LAB)},
        {"123": "Jane Doe", "124": "Jane Doe"},
    ),
    "Canvas": (
        {
            "doejane_123_456_server-1.py": LAB["server.py"],
            "doejane_123_457_client.py": LAB["client.py"],
            "roeal_LATE_124_458_lab_1_2.zip": zipped(LAB),
        },
        {"123": "doejane", "124": "roeal"},
    ),
    "Canvas, second upload of a tar": (
        {"doe-lijane_123_456_lab.tar-1.gz": tarred(LAB), "roeal_124_458_lab.tgz": tarred(LAB)},
        {"123": "doe-lijane", "124": "roeal"},
    ),
    "Canvas, anonymous": (
        lab_files(1, "anon_aB3xZ_456_") | lab_files(1, "LATE_anon_Qr7sT_457_"),
        {"aB3xZ": "anon", "Qr7sT": "anon"},
    ),
    "Gradescope": (
        lab_files(1, "assignment_9_export/submission_71/")
        | lab_files(1, "assignment_9_export/submission_72/")
        | {"assignment_9_export/submission_metadata.yml": METADATA},
        {"0123": "Jane Doe", "124": "Ян Ли, Al Roe"},
    ),
}


def wrapped(files):
    return {f"DS-Lab 1/{name}": content for name, content in files.items()} | {"__MACOSX/x": ""}


FORMS = {
    "unpacked": lambda subs, files: put(subs, files),
    "in a wrapper": lambda subs, files: put(subs, wrapped(files)),
    "zip in SUBS": lambda subs, files: put(subs, {"all.zip": zipped(files)}),
    "wrapper in a zip": lambda subs, files: put(subs, {"all.zip": zipped(wrapped(files))}),
    "zip beside its content": lambda subs, files: put(subs, files | {"all.zip": zipped(files)}),
    "SUBS is the zip": lambda subs, files: put(subs, {"all.zip": zipped(files)}) / "all.zip",
}


def submissions_of(tmp_path, files):
    return collect(put(tmp_path / "subs", files), tmp_path / "scratch").submissions


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("export", EXPORTS)
def test_each_student_of_an_export_has_a_name_an_id_and_a_lab(tmp_path, export, form):
    files, students = EXPORTS[export]
    subs = FORMS[form](tmp_path / "subs", files)
    roster = collect(subs, tmp_path / "scratch")
    again = collect(subs, tmp_path / "other")
    titles = {submission.ids: submission.title for submission in roster.submissions.values()}
    assert titles == students
    assert (len(roster.submissions), roster.strays) == (2, [])
    for name, submission in roster.submissions.items():
        folder = unpack(submission.path, tmp_path / name).folder
        assert find(folder)[1].scripts == {"server": "server.py", "client": "client.py"}
        assert digest(submission.path) == digest(again.submissions[name].path)


@pytest.mark.parametrize(
    "names",
    [
        ["cs_101_2024_ann", "cs_101_2024_bob"],
        ["cs_101_2024_ann", "cs_101_2024_bob", "it_102_2024_cy"],
        ["ann_2024_1_labs", "bob_2024_1_labs"],
        ["Ann", "bob"],
    ],
)
def test_a_teacher_s_own_names_are_kept_apart(tmp_path, names):
    assert list(submissions_of(tmp_path, {f"{name}.zip": zipped(LAB) for name in names})) == names


def test_a_student_s_files_never_make_other_students(tmp_path):
    files = lab_files(1, "ann/lab_1_2024_")
    files |= lab_files(1, "Bob_1_assignsubmission_file/Cy_2_assignsubmission_file/")
    assert set(submissions_of(tmp_path, files)) == {"ann", "Bob_1_assignsubmission_file"}


def test_a_zip_of_the_folder_with_all_students_is_a_class(tmp_path):
    put(tmp_path, {"all.zip": zipped(wrapped(lab_files(1, "ann/") | lab_files(1, "bob/")))})
    assert list(collect(tmp_path / "all.zip", tmp_path / "scratch").submissions) == ["ann", "bob"]


def test_the_reports_of_an_export_are_no_export(tmp_path):
    name = "Ann_1_assignsubmission_file"
    put(tmp_path, lab_files(1, f"{name}/") | {f"out/{name}/report.md": ""})
    assert list(collect(tmp_path, tmp_path / ".scratch", tmp_path / "out").submissions) == [name]


def test_of_two_uploads_with_one_name_the_later_is_graded(tmp_path):
    files = {"doe_1_999_server.py": "old", "doe_1_1000_server-1.py": "new"}
    assert (submissions_of(tmp_path, files)["doe_1"].path / "server.py").read_text() == "new"


def test_two_exports_with_different_work_of_a_student_lose_neither(tmp_path):
    name = "Ann_1_assignsubmission_file"
    files = lab_files(1, f"first/{name}/") | lab_files(2, f"second/{name}/")
    assert list(submissions_of(tmp_path, files)) == [name, f"{name} (2)"]


def test_a_student_without_files_in_gradescope_s_list_has_a_row(tmp_path):
    found = submissions_of(tmp_path, {"submission_metadata.yml": METADATA})
    assert found["submission_71"].students == (Student("Jane Doe", "0123", "jane@example.org"),)


@pytest.mark.parametrize("text", ["", "a: [", "a: b", "- a"])
def test_damaged_metadata_is_refused_with_the_way_out(tmp_path, text):
    with pytest.raises(Unusable, match="export again"):
        submissions_of(tmp_path, {"submission_metadata.yml": text})


def test_a_name_that_is_too_long_for_the_disk_keeps_its_student_and_its_ending(tmp_path):
    long = f"Ян Ли_124_assignsubmission_file_{'Лабораторная работа ' * 9}"
    files = lab_files(1, long) | lab_files(1, "Jane Doe_123_assignsubmission_file_")
    found = submissions_of(tmp_path, {"all.zip": zipped(files)})
    assert set(found) == {"Jane Doe_123", "Ян Ли_124"}
    assert set(find(found["Ян Ли_124"].path)[1].scripts) == {"server", "client"}


def test_a_file_that_cannot_be_unpacked_concerns_only_its_student(tmp_path):
    files = {"Ann_1_assignsubmission_file/a": "", "Ann_1_assignsubmission_file/a/b.py": ""}
    files |= {f"Cy_3_assignsubmission_file/{'deep/' * 50}a.py": ""}
    files |= lab_files(1, "Bob_2_assignsubmission_file/")
    found = submissions_of(tmp_path, {"all.zip": zipped(files)}).values()
    has_fault = {submission.title: bool(submission.fault) for submission in found}
    assert has_fault == {"Ann": True, "Bob": False, "Cy": True}


def test_canvas_s_names_give_the_id_in_any_script_and_tell_who_was_late(tmp_path):
    files = {"शर्माप्रिया_12_34_lab.zip": zipped(LAB), "roeal_LATE_13_35_lab.zip": zipped(LAB)}
    found = submissions_of(tmp_path, files).values()
    is_late = {submission.ids: submission.receipt.late for submission in found}
    assert is_late == {"12": False, "13": True}


def test_a_download_of_one_known_student_is_an_export_under_any_name(tmp_path):
    subs = put(tmp_path / "subs", {"tuesday.zip": zipped(lab_files(1, "doe_12_34_"))})
    assert list(collect(subs, tmp_path / "scratch", owners={"12"}).submissions) == ["doe_12"]
