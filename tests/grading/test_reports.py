"""What the student's and the teacher's reports say."""

import json
from pathlib import Path
from xml.etree import ElementTree

import pytest

from labtools.datatypes.results import BUSY, as_json, from_json
from labtools.grading import reports
from labtools.grading.submissions import Student, Submission
from labtools.records.trace import Event
from labtools.semester.reports.review import missing_packages
from labtools.semester.storage.formats.results import upgrade
from tests.grading.samples import a_class, lab, result, write_reports

BUSY_OF_OLDER_RELEASES = "The machine was busy during each try: repeat this check on a calm one."
OVERRIDES = """\
submission;lab;test;points;adjust;comment
bob;1;retries;7,5;;Shown in class
bob;1;;;-2;One day late
ed;1;;12;;
"""


def student_texts(files, name):
    """Return each report that a student gets; of results.json, what Gradescope shows."""
    data = json.loads(files[f"{name}/results.json"])
    visible = [str(test) for test in data["tests"] if test["visibility"] == "visible"]
    shown = [data["output"], *visible]
    return [files[f"{name}/report.md"], files[f"{name}/report.html"], "\n".join(shown)]


def review_list(files):
    return files["index.html"].partition('<section id="review">')[2].partition("</section>")[0]


def test_every_report_has_the_seed_the_python_the_notes_and_each_remark_once(tmp_path):
    rows = (result(name, "passed", remarks=["1 is not prime"]) for name in "ab")
    graded = lab(*rows, seed=48151, python="3.99.1", notes=["saved as UTF-16"])
    files = write_reports(tmp_path, {"ann": [graded]})
    for text in (*student_texts(files, "ann"), files["index.html"], reports.terminal(graded)):
        assert "48151" in text and "3.99.1" in text and "saved as UTF-16" in text
        assert text.count("1 is not prime") == 1
    assert "<h1>1 submission</h1>" in files["index.html"]


@pytest.mark.parametrize("visibility", ["hidden", "after_due_date", "after_published"])
def test_nothing_of_a_hidden_test_reaches_the_student(tmp_path, visibility):
    trace = [Event(0, "typed", "client", "secret")]
    hidden = result("secret", "unsafe", visibility, seen="secret", remarks=["secret"], trace=trace)
    same_part = result("elects", "unsafe", expected="secret", seen="two (in the check: It secret)")
    overrides = "submission,lab,test,points,comment\nann,1,secret,1,secret"
    files = write_reports(tmp_path, {"ann": [lab(hidden, same_part)]}, overrides)
    for text in student_texts(files, "ann"):
        assert "secret" not in text and "It elects" in text
    assert "It secret" in files["index.html"]


@pytest.mark.parametrize("busy", [BUSY, BUSY_OF_OLDER_RELEASES])
def test_a_failure_on_a_busy_machine_needs_review(tmp_path, busy):
    stored = as_json([lab(result("acks", "failed", seen=f"none\n{busy}"), result("b", "passed"))])
    [of_format_6] = stored["labs"]
    of_format_6["version"] = 6
    del of_format_6["results"][0]["failure"]
    upgrade(of_format_6)
    assert "on a busy machine" in review_list(write_reports(tmp_path, {"ann": from_json(stored)}))


def test_overrides_change_every_mark_but_not_the_stored_results(tmp_path):
    files = write_reports(tmp_path, a_class(), OVERRIDES)
    assert {"bob,15.5,15.5,20,", "ed,12,12,20,"} < set(files["summary.csv"].splitlines())
    for text in student_texts(files, "bob"):
        assert "It retries: Shown in class" in text and "One day late" in text
    data = json.loads(files["bob/results.json"])
    assert data["score"] == sum(test["score"] for test in data["tests"]) == 15.5
    assert from_json(data["extra_data"]) == a_class()["bob"]
    assert files["overrides.csv"] == OVERRIDES


@pytest.mark.parametrize(
    "cells, stays", [("5,,", False), (",0,", False), (",,Seen", False), (",-1,Late", True)]
)
def test_a_case_leaves_the_review_list_when_the_teacher_has_decided(tmp_path, cells, stays):
    overrides = f"submission,lab,points,adjust,comment\ncy,1,{cells}"
    review = review_list(write_reports(tmp_path, a_class(), overrides))
    assert (">cy<" in review) == stays and ">di<" in review


@pytest.mark.parametrize(
    "graded, reason",
    [
        (lab(result("acks", "unsteady")), "flaky, passed only on a retry: It acks"),
        (lab(result("acks", "failed", seen="No module named 'rich'")), "--with rich"),
        (lab(result("acks", "failed", seen="no datagram")), "no points; first seen: no datagram"),
        (
            lab(
                result("a", "passed"),
                *(result(f"t{k}", "failed", seen=f"port {k}") for k in range(5)),
            ),
            "5 checks fail in the same way: port 0",
        ),
        (lab(result("acks", "passed"), notes=["would fit as well"]), "would fit as well"),
        (lab(result("acks", "passed")), "Needs review: nothing"),
    ],
)
def test_the_review_list_gives_the_reason(tmp_path, graded, reason):
    assert reason in review_list(write_reports(tmp_path, {"ann": [graded]}))


def test_missing_packages_are_counted_by_submission_and_own_files_are_none():
    def lacking(*modules):
        return [lab(fault=f"No module named '{module}'") for module in modules]

    graded = {
        "a": lacking("numpy", "numpy", "cv2"),
        "b": lacking("numpy", "a_pb2", "utils", "msvcrt"),
    }
    assert missing_packages(graded) == {"numpy": 2, "opencv-python": 1}


def test_the_summary_has_names_and_ids_if_the_download_has_them(tmp_path):
    ann = Submission("ann", Path(), (Student("Ян", "7"),), "Gradescope")
    files = write_reports(tmp_path, a_class(), known=[ann])
    assert files["summary.csv"].startswith("\ufeffsubmission,lab1,points,most,unjudged,name,id\n")


def test_names_and_output_stay_text(tmp_path):
    text = "<img src=x>[a](b)\uffff\udc80\x1b\r<img>\n\n<img>"
    trace = [Event(0, "message", text, text, "grader")]
    graded = lab(result("acks", "failed", seen=text, remarks=[text], trace=trace), notes=[text])
    graded.found = text
    ann = Submission("ann", Path(), (Student(text, text),))
    files = write_reports(tmp_path, {"ann": [graded], "bob": [lab(fault=text)]}, known=[ann])
    assert "<img" not in files["index.html"] + files["ann/report.html"] + files["bob/report.html"]
    for line in (files["ann/report.md"] + files["bob/report.md"]).splitlines():
        assert line.startswith("    ") or not ("<" in line or "[a](" in line)
    assert r"\uffff\udc80\x1b" in ElementTree.parse(tmp_path / "junit.xml").findtext(".//failure")


def test_control_characters_are_escaped_and_tabs_are_not():
    assert reports.plain("a\x1b[31mb\r\n\x07\tc") == "a\\x1b[31mb\\x0d\n\\x07\tc"


@pytest.mark.parametrize("empty", ["", "''", "b''", "[]", " \n"])
def test_an_empty_observation_is_called_nothing(empty):
    failed = result("acks", "failed", seen=empty)
    for brief in True, False:
        assert reports.explain(failed, brief).endswith("Seen:     nothing")


def test_a_gap_of_a_starter_is_explained_once():
    rows = (result(name, "failed", seen="NotImplementedError: milestone 2") for name in "abc")
    starter = lab(*rows)
    for report in reports.terminal(starter), reports.markdown("ann", [starter]):
        assert report.count("NotImplementedError") == 1 and "stops 2 more checks" in report


def test_a_report_says_when_its_points_are_not_final(tmp_path):
    files = write_reports(tmp_path, a_class())
    decided = write_reports(tmp_path, a_class(), OVERRIDES)
    for page in "report.md", "report.html":
        assert "ed: 0 of 20 points so far, not fully judged" in files[f"ed/{page}"]
        assert "so far" not in files[f"di/{page}"] + decided[f"ed/{page}"]


def test_the_first_thing_to_do_is_in_the_earliest_milestone():
    later = result("saves", "failed", milestone=3)
    sooner = result("acks", "failed", milestone=2)
    report = reports.terminal(lab(later, sooner, result("mixes", "teacher")))
    assert report.endswith('make "It acks" pass (milestone 2, R1 in the task).')
    assert "Run by the teacher: 1 more check, for 10 points\nLab 1: 0 of 20 points" in report
    gap = result("votes", "failed", milestone=2, seen="NotImplementedError: milestone 2")
    assert reports.terminal(lab(sooner, gap)).endswith('gaps marked "TODO milestone 2".')
    starter = lab(result("acks", "blocked"), fault="NotImplementedError: milestone 1")
    assert reports.terminal(starter).endswith('fill in the gaps marked "TODO milestone 1".')


def test_junit_has_a_class_for_each_student_and_lab(tmp_path):
    write_reports(tmp_path, a_class())
    cases = ElementTree.parse(tmp_path / "junit.xml").iter("testcase")
    classes = {case.get("classname") for case in cases}
    assert classes == {f"{name}.lab1" for name in a_class()}


def test_fractions_of_points_add_up_as_on_paper(tmp_path):
    overrides = "submission,lab,points,adjust\nann,1,0.7,0.1"
    data = json.loads(write_reports(tmp_path, a_class(), overrides)["ann/results.json"])
    assert (data["score"], data["tests"][-1]["score"]) == (0.8, -19.2)


@pytest.mark.linux
def test_a_full_disk_is_reported_with_the_path_and_leaves_the_old_file(tmp_path):
    reports.write(tmp_path / "index.html", "old")
    (tmp_path / ".index.html.new").symlink_to("/dev/full")
    with pytest.raises(OSError, match=r"No space left.*/index\.html"):
        reports.write(tmp_path / "index.html", "new")
    assert [path.read_text() for path in tmp_path.iterdir()] == ["old"]
