"""The classic scenarios pass on right servers of any design, and each fails on its bug."""

import functools
import re

import pytest

from labtools.catalog import label, plain_folder
from labtools.scenarios import lab6, lab6b, lab6c
from tests.checks.zoo import specimens
from tests.designs.catalog import right_programs
from tests.simulation.bugs import all_bugs
from tests.simulation.planted import edited, planted, with_asyncio
from tests.simulation.test_right_programs import HABITS, RIGHT_CASES
from tests.tools.commands import python

pytestmark = pytest.mark.slow
MODULES = {"6": [lab6], "6b": [lab6, lab6b], "6c": [lab6, lab6b, lab6c]}
COUNTS_COPIES = "entries of earlier terms commit by counting"
NAMES_ITS_COMMAND = (
    (
        "raft.proto",
        "string key = 2; string value = 3;",
        "string op = 2; string key = 3; string value = 4;",
    ),
    ("server.py", "pb.Entry(term=term, key", 'pb.Entry(term=term, op="set", key'),
)
ASKS_AGAIN = (
    "election.py",
    '        if is_granted and self.state == "candidate":',
    '        if not is_granted and self.state == "candidate":\n'
    "            self.request_vote(voter)\n"
    '        if is_granted and self.state == "candidate":',
)
BUGS = [
    (
        lab6.test_a_split_vote_elects_nobody_and_a_later_term_does,
        "a candidate does not note its own",
    ),
    (lab6.test_a_split_vote_elects_nobody_and_a_later_term_does, "a candidate that has lost never"),
    (lab6b.test_the_write_of_a_deposed_leader_is_replaced, "keeps a conflicting entry"),
    (lab6b.test_the_write_of_a_deposed_leader_is_replaced, "SetVal does not look whose entry"),
    (lab6b.test_figure_8_with_three_servers, COUNTS_COPIES),
    (lab6b.test_figure_8_with_five_servers, COUNTS_COPIES),
    (lab6c.test_a_server_that_restarts_after_its_vote_does_not_vote_again, "a vote is not saved"),
]


def right_servers():
    """Yield the name of each, its lab, and a function that writes it below a folder."""
    for lab in MODULES:
        yield f"asyncio {lab}", lab, functools.partial(with_asyncio, lab=lab)
    yield "an entry names its command", "6b", lambda at: edited(at, "6b", *NAMES_ITS_COMMAND)
    yield "a candidate asks again at once", "6b", lambda at: edited(at, "6b", ASKS_AGAIN)
    for row in HABITS:
        yield row["habit"], label(row["lab"]), functools.partial(specimens.plant, row)
    for name, case in RIGHT_CASES.items():
        yield name, case["lab"], functools.partial(planted, case=case)
    for program in right_programs():
        yield str(program), program.lab, program.plant


def scenarios_of(lab):
    members = (member for module in MODULES[lab] for member in vars(module).items())
    return [scenario for name, scenario in members if name.startswith("test_")]


def test_the_command_lists_no_folder_above_the_scenarios():
    """A user may be allowed to enter a folder, such as /home, but not to list it."""
    result = python("-m", "labtools", "scenarios", plain_folder(6), "--collect-only")
    assert result.returncode == 0, result.stdout + result.stderr
    folders = re.findall(r"<(?:Dir|Package) (.*)>", result.stdout)
    assert folders == ["scenarios"]


def test_the_command_names_a_folder_without_a_raft():
    result = python("-m", "labtools", "scenarios", plain_folder(1))
    assert result.returncode == 2
    assert result.stderr.startswith("labs scenarios: cannot simulate this program")


@pytest.mark.parametrize(
    ("lab", "plant"), [pytest.param(lab, plant, id=name) for name, lab, plant in right_servers()]
)
def test_a_right_server_passes_all_scenarios_of_its_lab(tmp_path, lab, plant):
    folder = plant(tmp_path)
    for scenario in scenarios_of(lab):
        scenario(folder)


@pytest.mark.parametrize(("scenario", "title"), BUGS)
def test_a_scenario_fails_on_its_bug_and_passes_without_it(tmp_path_factory, scenario, title):
    bug = next(bug for bug in all_bugs() if bug.title.startswith(title))
    scenario(bug.plant_original(tmp_path_factory.mktemp("right")))
    with pytest.raises(AssertionError, match=r"^(FAIL|expected) "):
        scenario(bug.plant(tmp_path_factory.mktemp("wrong")))


@pytest.mark.parametrize("scenario", scenarios_of("6b"))
def test_a_scenario_says_what_it_has_expected(tmp_path, scenario):
    folder = edited(tmp_path, "6b", ("election.py", "if is_granted and", "if False and"))
    with pytest.raises(AssertionError, match=r"^expected .*(leader|to win an election)"):
        scenario(folder)


def test_a_leader_that_never_steps_down_fails_the_scenario_of_the_deposed_leader(tmp_path):
    keeps_leading = 'if term > self.current_term and self.state != "leader":'
    folder = edited(tmp_path, 6, ("server.py", "if term > self.current_term:", keeps_leading))
    with pytest.raises(AssertionError, match="R3 of lab 6"):
        lab6.test_a_deposed_leader_steps_down_when_it_is_back(folder)
