"""Real searches of `labs grade --simulate`, in the sandbox. See also test_simulations.py."""

import json
import os
import shlex
from dataclasses import asdict

import pytest

from labtools import sandbox
from labtools.catalog import DURABILITY, REPLICATION, plain_folder
from labtools.datatypes.jobs import SIMULATION, Job
from labtools.datatypes.simulations import Simulation
from labtools.grading.engine import grade
from labtools.grading.engine.options import Options
from labtools.grading.reports.simulations import verdict
from labtools.grading.runner import simulating
from labtools.grading.runner.machine import Machine
from labtools.sandbox.plain import Sandbox
from labtools.simulation.search.shrinking import GIVEN_UP
from tests.grading.scripted import running, scores, write_rubric
from tests.simulation.bugs import OWN_VOTE_IS_ENOUGH, SECOND_VOTE, with_bugs
from tests.simulation.planted import CASES, edited, planted, simulate, story, with_asyncio
from tests.tools.commands import labs

ON_SUSPEND = 'print(f"Sleeping for {request.period} seconds")'


def with_statement(parent, statement):
    return edited(parent, 6, ("server.py", ON_SUSPEND, statement))


@pytest.fixture
def real_machine():
    with Machine() as machine:
        yield machine


@pytest.fixture
def search(real_machine, monkeypatch):
    monkeypatch.setattr(grade, "RUNS", 12)

    def search(folder, lab=6, **options):
        options = Options([lab], [], mapped={lab: "."}, **options)
        [result] = grade.Grader(real_machine, options).simulate(folder)
        return result.simulation

    return search


@pytest.mark.slow
def test_the_report_on_a_race_has_a_command_that_repeats_its_screen(tmp_path):
    folder = planted(tmp_path / "subs/ann", CASES["l6-vote-checks-then-locks"])
    rubric = write_rubric(tmp_path / "rubric.json", 6, old_terms_are_refused=10)
    out = tmp_path / "out"
    done = labs("grade", tmp_path / "subs", out, "--rubric", rubric, "--simulate", "--no-sandbox")
    assert "ann, lab 6: broken rule: A server votes once in a term" in done.stderr
    assert scores(out) == {"ann": 10}
    entry = json.loads((out / "ann/results.json").read_bytes())["tests"][-1]
    output = entry["output"].replace(f"{GIVEN_UP}\n\n", "")  # A repeat does not shrink.
    _heading, *screen, _invitation, command = output.splitlines()
    again = simulate(*shlex.split(command)[2:], cwd=folder)
    assert again.stdout.splitlines()[1:-2] == screen


@pytest.mark.slow
def test_a_search_goes_past_the_bug_that_has_cost_points(tmp_path):
    folder = with_bugs(tmp_path / "subs/ann", 6, SECOND_VOTE, OWN_VOTE_IS_ENOUGH)
    rubric = write_rubric(tmp_path / "rubric.json", 6, five_servers_need_three=10)
    out = tmp_path / "out"
    done = labs("grade", tmp_path / "subs", out, "--rubric", rubric, "--simulate", "--no-sandbox")
    assert "ann, lab 6: broken rule: A server votes once in a term" in done.stderr
    page = (out / "index.html").read_text("utf-8")
    assert "no check has: A server votes once" in page and "majority of its own term" in page
    entry = json.loads((out / "ann/results.json").read_bytes())["tests"][-1]
    command = entry["output"].splitlines()[-1]
    assert command.endswith('--ignore "majority of its own term"')
    again = simulate(*shlex.split(command)[2:], cwd=folder)
    assert story(again.stdout) == story(entry["output"])


@pytest.mark.slow
def test_a_student_gets_the_same_finding_from_the_same_number_of_runs(search, tmp_path):
    folder = planted(tmp_path, CASES["l6-no-lock"])
    found = search(folder)
    own = simulate(folder, "--runs", 12).stdout
    assert own.startswith(f"FAIL  {found.rule}, after {found.runs} runs\n\n{found.screen}\n")
    assert own.endswith(f"--seed {found.seed} --faults {found.faults}\n")


@pytest.mark.slow
@pytest.mark.parametrize("lab, name", [(6, "6"), (REPLICATION, "6b"), (DURABILITY, "6c")])
def test_a_right_program_gets_all_its_runs(search, tmp_path, lab, name):
    for folder in plain_folder(lab), with_asyncio(tmp_path, name):
        assert search(folder, lab) == Simulation(runs=12)


@pytest.mark.slow
@pytest.mark.parametrize(
    "statement, words",
    [
        ("sum(range(10**15))", "has not returned"),
        ("while True: print('x' * 1000)", "Every loop ends"),
        ("while True: sys.modules['posix'].write(1, b'x' * 10**5)", "Every loop ends"),
        ("import faulthandler; faulthandler._sigsegv()", "crashed"),
        ("def (", "SyntaxError"),
    ],
    ids=["a hang", "prints", "a flood on the real stdout", "a crash", "no start"],
)
def test_a_program_that_misbehaves_gets_a_final_result(search, tmp_path, statement, words):
    found = search(with_statement(tmp_path, statement))
    assert words in verdict(found) and found.is_final


@pytest.mark.slow
def test_the_errors_of_protoc_have_neither_a_time_nor_the_sandbox_s_path(search, tmp_path):
    folder = edited(tmp_path, 6)
    (folder / "raft.proto").write_text("junk")
    assert search(folder).obstacle.splitlines()[1].startswith("raft.proto:1:1: ")


@pytest.mark.slow
def test_no_other_script_is_searched_than_the_one_that_was_graded(search, tmp_path):
    folder = edited(tmp_path, 6)
    (folder / "final.py").write_text("")
    found = search(folder, commands={6: {"server": ["final.py", "{id}"]}})
    assert found.obstacle == "it would run server.py, but final.py was graded"


@pytest.mark.slow
def test_a_searched_program_cannot_read_the_solution(search, real_machine, tmp_path):
    if real_machine.isolation == sandbox.NONE:
        pytest.skip("this machine has no sandbox")
    solution = plain_folder(6) / "server.py"
    error = "PermissionError" if real_machine.isolation == sandbox.LANDLOCK else "FileNotFoundError"
    assert error in search(with_statement(tmp_path, f"open('{solution}')")).rule


def test_the_tools_in_the_sandbox_have_no_solution_and_no_rubric(tmp_path):
    simulating._install(tmp_path)
    files = [path for path in (tmp_path / "labtools").rglob("*") if path.is_file()]
    assert {path.suffix for path in files} == {".py"}
    assert not any(b"def RequestVote(" in path.read_bytes() for path in files)


@pytest.mark.slow
def test_a_search_ends_when_its_processor_time_is_up(tmp_path, monkeypatch):
    monkeypatch.setattr(simulating, "_PROCESSOR_TIME", 3)
    scripts = {"server": "server.py"}
    job = Job(6, SIMULATION, str(plain_folder(6)), scripts, home=str(tmp_path), runs=10**9)
    found = simulating.search(Sandbox(job), job)
    assert found == Simulation(obstacle="it takes more than 3 s of processor time")
    assert not running(f"{tmp_path}{os.sep}")


@pytest.mark.parametrize(
    "forged",
    [{"runs": "many"}, {"remarks": [1]}, {"seed": "1; ls"}, {"rule": None}, {"runs": 10**400}],
)
def test_a_result_that_a_report_could_not_show_is_refused(forged):
    honest = Simulation(3, "No deadlock", seed="3.1", faults="0A-_b")
    assert simulating._parse(json.dumps(asdict(honest)), 200) == honest
    assert simulating._parse(json.dumps(asdict(honest) | forged), 200) is None
