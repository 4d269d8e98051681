"""`labs check`: choosing checks, what it prints, and its exit status."""

import re
import shlex
import sys

import pytest

from labtools.datatypes.jobs import EXAMPLES, Outcome
from labtools.grading.commands import check_lab
from labtools.records.trace import Event
from labtools.semester.commands import grade_class as grading
from tests.checks.zoo.specimens import plant
from tests.grading.scripted import lab1, python, write_rubric

FAILURE = Outcome("failed", "an ack", "none", trace=[Event(0, "message", "a", "hello", "b")])


@pytest.fixture
def arguments(tmp_path, rubric):
    return ["1", str(lab1(tmp_path / "lab")), "--rubric", str(rubric)]


@pytest.mark.parametrize(
    "more, ran",
    [
        ("--milestone 2", "gate start_is_acked client_sends_start"),
        ("--only file_is_saved", "gate file_is_saved"),
        ("--only ACKED --only saved", "gate start_is_acked file_is_saved"),
        ("--list", ""),
    ],
)
def test_only_the_chosen_checks_run(machine, arguments, more, ran):
    assert check_lab.main([*arguments, *more.split()]) == 0
    assert set(machine.jobs) - {EXAMPLES} == set(ran.split())


def test_the_list_needs_no_folder(rubric, capsys):
    assert check_lab.main(["1", "--list", "--rubric", str(rubric)]) == 0
    assert capsys.readouterr().out.splitlines()[-1].split()[:3] == ["3", "12", "file_is_saved"]


@pytest.mark.parametrize("lab", ["1", "2", "3", "4", "5", "6", "6b", "6c"])
def test_the_verbose_list_tells_how_a_lab_is_checked(lab, capsys):
    assert check_lab.main([lab, "--list", "--verbose"]) == 0
    assert f"\n\nHow lab {lab} is checked:\n" in capsys.readouterr().out


def test_the_list_fits_80_columns_with_all_its_words(monkeypatch, capsys):
    def listed(columns):
        monkeypatch.setenv("COLUMNS", columns)
        check_lab.main(["6b", "--list"])
        return capsys.readouterr().out

    narrow = listed("80")
    assert narrow.split() == listed("200").split() and max(map(len, narrow.splitlines())) <= 80


def test_the_printed_command_repeats_the_failure(machine, arguments, capsys):
    machine.outcomes["file_is_saved"] = [Outcome("failed", certain=True)] * 2
    check_lab.main(arguments)
    out = capsys.readouterr().out.replace("\\\n", "")
    [command] = re.findall("labs check (.*)", out)
    machine.jobs.clear()
    assert check_lab.main([word.strip("'\"") for word in shlex.split(command, posix=False)]) == 1
    assert set(machine.jobs) == {EXAMPLES, "gate", "file_is_saved"}
    assert "0 of 12 points" in capsys.readouterr().out and "--seed" in command


@pytest.mark.parametrize(
    "more, complaint",
    [
        ("--milestone 4", "milestones 1 to 3"),
        ("--only nothing", "--list shows them"),
        ("--report server.py", "ends in .html or .md"),
    ],
)
def test_a_mistake_is_one_line(machine, arguments, capsys, more, complaint):
    with pytest.raises(SystemExit, match="2"):
        sys.exit(check_lab.main([*arguments, *more.split()]))
    [line] = capsys.readouterr().err.splitlines()
    assert complaint in line and not machine.jobs


def test_a_pipe_gets_one_row_for_each_check_and_the_reports_are_written(
    machine, arguments, tmp_path, capsys
):
    machine.outcomes["file_is_saved"] = [FAILURE] * 3
    assert check_lab.main([*arguments, f"--report={tmp_path}/a.html", f"--report={tmp_path}/a.md"])
    rows, _, rest = capsys.readouterr().out.partition("\n\n")
    assert sorted(row.split()[0] for row in rows.splitlines()) == ["FAIL", "ok", "ok"]
    assert rest.count("Expected: an ack") == 1 and "13 of 25 points" in rest
    assert "hello" in (tmp_path / "a.html").read_text("utf-8")
    assert "Expected: an ack" in (tmp_path / "a.md").read_text("utf-8")


def test_repeat_stops_at_the_first_seed_that_fails_and_keeps_its_report(
    machine, arguments, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    machine.outcomes["file_is_saved"] = [Outcome("passed"), *[FAILURE] * 3]
    assert check_lab.main([*arguments, "--repeat", "9", "--seed", "5"]) == 1
    assert [job.seed for job in machine.jobs["gate"]] == [5, 6]
    assert "hello" in (tmp_path / "report-seed-6.html").read_text("utf-8")


def test_x_begins_with_what_has_failed_and_tries_that_once(machine, arguments):
    machine.outcomes["file_is_saved"] = [FAILURE] * 4
    check_lab.main(arguments)
    machine.jobs.clear()
    assert check_lab.main([*arguments, "-x"]) == 1
    assert list(machine.jobs)[:3] == [EXAMPLES, "gate", "file_is_saved"]
    assert len(machine.jobs["file_is_saved"]) == 1


def test_a_cap_is_explained_first_and_x_then_begins_with_it(machine, arguments, capsys):
    capping = "duplicate_data_is_acked_once_saved"
    command = [*arguments[:2], "--milestone", "2"]
    machine.outcomes["start_is_acked"] = [FAILURE] * 4
    machine.outcomes[capping] = [Outcome("unsafe", "one copy", "two", certain=True)] * 20
    check_lab.main(command)
    assert re.findall("Expected: (.*)", capsys.readouterr().out) == ["one copy"]
    machine.jobs.clear()
    check_lab.main([*command, "-x"])
    assert list(machine.jobs)[:4] == [EXAMPLES, "gate", capping, "start_is_acked"]


@pytest.mark.parametrize("status, code", [("passed", 0), ("failed", 1), ("unjudged", 2)])
def test_the_older_option_lab_does_the_same(machine, arguments, status, code):
    machine.outcomes["file_is_saved"] = [Outcome(status, certain=True)]
    assert grading.main(["--lab", f"1={arguments[1]}", *arguments[2:]]) == code


@pytest.mark.parametrize("more, explained", [([], 1), (["-v"], 3)])
def test_of_many_failures_the_earliest_milestone_is_explained(
    machine, arguments, capsys, more, explained
):
    for test in ("start_is_acked", "client_sends_start", "file_is_saved"):
        machine.outcomes[test] = [FAILURE] * 3
    check_lab.main([*arguments, *more])
    out = capsys.readouterr().out.partition("In short:")[0]
    named = re.findall(r"--only (\w+)", out)
    assert named[0] == "start_is_acked" and len(named) == out.count("Expected:") == explained


@pytest.mark.slow
def test_an_exception_in_an_rpc_handler_is_shown_with_its_line(tmp_path):
    edit = {"file": "server.py", "old": "reversed(request.value)", "new": "request.backwards()"}
    folder = plant({"lab": 4, "edits": [edit]}, tmp_path)
    out = python("labtools", "check", 4, folder, "--only", "server_reverses_any_text").stdout
    assert "> server.py:" in out and ".backwards()" in out and "_server.py" not in out


@pytest.mark.slow
def test_x_stops_at_the_first_failure(subs, rubric):
    write_rubric(rubric, client_sends_start=1, client_sends_file=1)  # Either may begin; both fail.
    result = python("labtools", "check", 1, subs / "bob", "--rubric", rubric, "-x", "--jobs", 1)
    assert (result.returncode, result.stdout.count("FAIL    0/")) == (1, 1)
    assert "1 of 2 checks have not run" in result.stdout


@pytest.mark.slow
def test_a_program_that_does_not_start_is_reported_with_its_last_output(tmp_path):
    result = python("labtools", "check", 1, lab1(tmp_path, "import packagethatisnotthere"))
    assert (result.returncode, result.stdout.count("no check was run")) == (1, 1)
    assert "> server.py:1 in <module>  import packagethatisnotthere" in result.stdout
    assert "No module named 'packagethatisnotthere'" in result.stdout


@pytest.mark.slow
def test_a_rubric_without_a_row_for_duplicate_fingers_charges_them_with_the_tables(tmp_path):
    edit = {"file": "registry.py", "old": " and f not in fingers", "new": ""}
    folder = plant({"lab": 5, "edits": [edit]}, tmp_path)
    command = "labtools", "check", 5, folder, "--only", "finger_tables_are_right"
    older = python(*command, "--rubric", "tests/grading/rubric_of_format_1.json")
    assert "each once" in " ".join(older.stdout.split())
    today = python(*command, "--only", "fingers_are_listed_once")
    assert older.returncode == 1 and "(excused by" in today.stdout


@pytest.mark.slow
def test_programs_find_the_stubs_of_a_proto_in_another_folder(tmp_path):
    folder = plant({"lab": 4}, tmp_path)
    (tmp_path / "protos").mkdir()
    (folder / "tools.proto").rename(tmp_path / "protos/tools.proto")
    assert python("labtools", "check", 4, tmp_path, "--only", "client_reverses").returncode == 0


@pytest.mark.slow
def test_missing_stubs_are_explained_by_the_mistake_in_the_proto(tmp_path):
    edit = {"file": "raft.proto", "old": "bool yes", "new": "boolean yes"}
    out = python("labtools", "check", 6, plant({"lab": 6, "edits": [edit]}, tmp_path)).stdout
    assert 'raft.proto:22:3: "boolean" is not defined' in out and "the missing" not in out


@pytest.mark.slow
def test_a_missing_proto_is_asked_for_and_not_its_stubs(tmp_path):
    (plant({"lab": 4}, tmp_path) / "tools.proto").unlink()
    out = python("labtools", "check", 4, tmp_path / "lab4").stdout
    assert "put the missing tools.proto beside" in out
