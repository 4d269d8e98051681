"""A lab whose task fixes a port, on a machine without a sandbox."""

import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from labtools.common.ports import free_port
from labtools.datatypes.jobs import Outcome
from labtools.grading.runner import fixed_ports
from tests.support.edits import change
from tests.tools.commands import python, score
from tests.tools.twice import solved, write_lab

pytestmark = [pytest.mark.slow, pytest.mark.linux]
WITHOUT_SANDBOX = """
import sys
from labtools.__main__ import main
from labtools.grading.runner.machine import Machine
Machine._choose_isolation = lambda machine: setattr(machine, "isolation", "none")
sys.exit(main(sys.argv[1:]))
"""


@pytest.fixture
def port():
    return free_port()


@pytest.fixture
def check(tmp_path, port):
    lab = write_lab(tmp_path, "cc")
    change(lab / "checks.py", ' PORT"}', f'"}}, ports=[{port}]')
    change(lab / "solution/server.c", "atoi(argv[1])", str(port))
    submission = solved(lab, tmp_path / "mine")
    return lambda: python("-c", WITHOUT_SANDBOX, "check", lab, submission)


def test_the_checks_of_three_graders_take_turns(check):
    with ThreadPoolExecutor() as executor:
        runs = [executor.submit(check) for _ in range(3)]
    for run in runs:
        done = run.result()
        assert score(done) == (100, 100) and "first try" not in done.stdout, done.stdout


def test_a_port_that_another_program_has_is_not_judged(check, port):
    with socket.create_server(("127.0.0.1", port)):
        done = check()
    assert done.returncode == 2 and f"needs port {port}" in done.stdout


@pytest.mark.parametrize("lacked_port, status", [(True, "passed"), (False, "failed")])
def test_only_a_program_that_could_not_bind_runs_again_when_the_port_is_free(
    port, lacked_port, status
):
    outcomes = [Outcome("failed", lacked_port=lacked_port), Outcome("passed")]
    with socket.socket() as lingering:
        lingering.bind(("127.0.0.1", port))

        def attempt():
            lingering.close()
            return outcomes.pop(0)

        assert fixed_ports.run([port], attempt, lambda: False).status == status
