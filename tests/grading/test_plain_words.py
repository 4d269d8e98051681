"""What a student reads first is true: the milestone, the next step, and the ordinary mistakes."""

import re
import subprocess
import sys

import pytest

from labtools.common.words import typed
from labtools.course.files import write_missing
from labtools.course.starter import starter
from labtools.datatypes.jobs import Outcome
from labtools.grading import reports
from labtools.grading.commands import check_lab
from labtools.records import wrong_returns
from tests.grading.failing import planted
from tests.grading.samples import lab, result
from tests.grading.scripted import lab1, write_rubric

FAILURE = Outcome("failed", "an ack", "none", certain=True)
NO_MESSAGE = (
    "TypeError: descriptor 'SerializeToString' for 'google._upb._message.Message' objects"
    " doesn't apply to a '{}' object"
)


@pytest.fixture
def folder(tmp_path):
    return lab1(tmp_path / "lab")


@pytest.fixture
def screen(machine, folder, rubric, capsys, monkeypatch):
    """Return what a run with scripted outcomes prints. Its rubric has three milestones."""
    monkeypatch.setenv("COLUMNS", "1000")

    def run(*options):
        check_lab.main(["1", str(folder), "--rubric", str(rubric), *options])
        return capsys.readouterr().out

    return run


def checked(name, folder, *options):
    """Return the exit status of a real run, and its output with single blanks."""
    command = [sys.executable, "-m", "labtools", "check", name, folder, "--seed", "1", *options]
    done = subprocess.run(command, capture_output=True, text=True)
    return done.returncode, " ".join(done.stdout.split())


@pytest.mark.parametrize(
    "options, scope",
    [
        ("--milestone 1", " for milestone 1 of 3"),
        ("--milestone 2", " for milestones 1 to 2 of 3"),
        ("--milestone 3", ""),
        ("--milestone 2 --only start_is_acked", ""),
        ("", ""),
    ],
)
def test_the_points_name_their_milestones_and_a_next_step_follows(screen, options, scope):
    text = screen(*options.split())
    assert re.search(rf"(?m)^Lab 1: (\d+) of \1 points{scope}; ", text)
    assert ("Next, write milestone" in text) == bool(scope)


def test_the_command_after_a_milestone_checks_the_next_with_the_same_rubric(screen, rubric):
    *_, done, command = screen("--milestone", "1").splitlines()
    assert done == "Milestone 1 is done. Next, write milestone 2 of the task."
    assert "--milestone 2 --rubric" in command and rubric.name in command


@pytest.mark.parametrize("options", [[], ["--milestone", "3"]])
def test_all_points_lead_to_the_next_lab(screen, folder, options):
    *_, done, command = screen(*options).splitlines()
    assert done == "Lab 1 is done. Next, hand it in."
    assert command == f"To begin lab 2: {typed(['new', 2, folder.parent / 'lab2'])}"


def test_a_failed_milestone_is_not_done(screen, machine):
    machine.outcomes["start_is_acked"] = [FAILURE]
    text = screen("--milestone", "1")
    assert "points for milestone 1 of 3" in text and "Next," not in text


def import_in_client(folder, module):
    with (folder / "client.py").open("a") as client:
        client.write(f"\nimport {module}\n")


@pytest.mark.parametrize(
    "gap, is_named",
    [
        ("# TODO milestone 2: send it.\npass", True),
        ("# TODO milestone 2: send it.\r\nreturn False\r\n", True),
        ('# TODO milestone 2: send it.\nraise NotImplementedError("milestone 2", 1)', True),
        ("# TODO milestone 2: send it.\npassed = send()", False),
        ("# TODO milestone 2: send it.\nreturn send()", False),
        ("# TODO milestone 1: ack it.\npass", False),
        ("# TODO milestone 3: save it.\npass", False),
    ],
)
def test_an_open_gap_of_the_failed_milestone_is_named(screen, machine, folder, gap, is_named):
    (folder / "sending.py").write_bytes(f"import os\n{gap}\n".encode())
    (folder / "old_copy.py").write_text("# TODO milestone 2: send it.\npass")
    import_in_client(folder, "sending")
    machine.outcomes["client_sends_start"] = [FAILURE]
    advice = 'A gap marked "TODO milestone 2" is still open, at sending.py:2.'
    text = screen("--milestone", "2")
    assert (advice in text) == is_named and ("TODO" in text) == is_named


def test_a_failure_points_once_to_the_common_mistakes_unless_it_is_a_gap(screen, machine):
    gap = Outcome("failed", "an ack", "NotImplementedError: milestone 1", certain=True)
    for outcomes, count in ([FAILURE], 1), ([gap], 0), ([], 0):
        machine.outcomes["start_is_acked"] = outcomes
        assert screen("-v").count("Common mistakes") == count


@pytest.mark.parametrize("is_met", [False, True])
@pytest.mark.parametrize("is_open", [False, True])
def test_a_milestone_without_points_says_what_is_left(screen, machine, folder, is_met, is_open):
    rubric = write_rubric(folder.parent / "optional.json", start_is_acked=1, data_is_acked=0)
    long_failure = Outcome("failed", "an ack " * 30, "the end of the remark", certain=True)
    machine.outcomes["data_is_acked"] = [] if is_met else [long_failure]
    (folder / "more.py").write_text("# TODO milestone 2: ack it.\npass" if is_open else "")
    import_in_client(folder, "more")
    text = screen("--milestone", "2", "--rubric", str(rubric))
    assert ("not done yet" in text) == (is_open or not is_met)
    assert ("more.py:1" in text) == is_open
    assert ("--only data_is_acked" in text) == ("the end of the remark" in text) == (not is_met)


@pytest.mark.slow
def test_the_starter_of_lab_5_is_sent_to_its_first_gap_and_not_to_its_arguments(tmp_path):
    write_missing(starter(5), tmp_path)
    _, text = checked("5", tmp_path, "--milestone", "1")
    assert re.search(r"\(R2, 3 points\) Rule: .* Registry\.py:\d+ in register", text)


def test_the_screen_says_what_excused_means():
    rows = result("acks", "failed"), result("saves", "excused", excused_by="acks")
    assert "1 check excused: a failure above is in the way" in reports.terminal(lab(*rows), 1)


@pytest.mark.parametrize(
    "here, name, hint",
    [
        ("lab", "lab", "here, because you are already in it: write a dot (.) in its place"),
        ("lab", "lab/", "here, because you are already in it"),
        ("lab", "lab2", "there is no folder lab2 in "),
    ],
)
def test_a_missing_folder_says_where_the_user_is(folder, monkeypatch, capsys, here, name, hint):
    monkeypatch.chdir(folder.parent / here)
    assert check_lab.main(["1", name]) == 2
    assert hint in " ".join(capsys.readouterr().err.split())


@pytest.mark.skipif(sys.platform == "win32", reason="Windows cannot delete a working directory.")
def test_a_missing_folder_is_named_from_a_deleted_one(tmp_path, monkeypatch, capsys):
    deleted = tmp_path / "deleted"
    deleted.mkdir()
    monkeypatch.chdir(deleted)
    deleted.rmdir()
    assert check_lab.main(["1", "lab1"]) == 2
    complaint = " ".join(capsys.readouterr().err.split())
    assert "there is no folder lab1: the folder that you are in has been deleted" in complaint


@pytest.mark.parametrize(
    "text, words",
    [
        (NO_MESSAGE.format("NoneType"), "Get returned None, but must `return` its reply message"),
        (NO_MESSAGE.format("tuple"), "Get returned a value of the type tuple, but must"),
        ("INTERNAL: Failed to serialize response!", "Get did not `return` its reply message"),
    ],
)
def test_a_reply_that_is_no_message_is_told_in_plain_words(text, words):
    assert wrong_returns.is_sign(text) and wrong_returns.in_words("Get", text).startswith(words)


@pytest.mark.slow
@pytest.mark.parametrize(
    "name, right, check, words",
    [
        ("6", "return pb.AppendEntriesReply", "replies_have", "AppendEntries returned None"),
        ("4", "return pb.ReverseReply", "server_reverses", "reverse returned None"),
        ("4", "yield pb.IsPrimeReply", "isprime_is_a_stream", "isprime returned None"),
    ],
)
def test_a_handler_that_forgets_its_return_is_named(tmp_path, name, right, check, words):
    work = planted(tmp_path, name, "server.py", right, right.split()[1])
    status, text = checked(name, work, "--only", check)
    assert status == 1 and f"Seen: {words}" in text and "descriptor" not in text


@pytest.mark.slow
def test_the_starter_of_lab_6_is_not_expected_to_print_its_address_at_a_vote(tmp_path):
    write_missing(starter(6), tmp_path)
    _, text = checked("6", tmp_path, "--only", "server_tells_where_it_starts")
    assert "> 1. start: python3 server.py 1" in text
    assert re.search(r" 3\. read what server 1 has printed .* Seen: no such line", text)


@pytest.mark.slow
def test_a_client_that_works_with_no_arguments_is_excused_and_keeps_the_points(tmp_path):
    work = planted(tmp_path, 1, "client.py", "import sys\n", "import sys\nint(sys.argv[2])\n")
    report = tmp_path / "report.html"
    status, text = checked("1", work, "--only", "command_lines", "--report", report)
    assert status == 0 and "-- 5/5 Both programs take the task's arguments (excused)" in text
    assert "client.py does not work yet" in text and "client.py does not work" in report.read_text()
    assert "So its command line cannot be checked yet" in text
