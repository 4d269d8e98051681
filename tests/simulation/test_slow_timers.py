"""A search follows the timers of a program, however slow they are."""

import json
import re
from dataclasses import replace
from operator import methodcaller

import pytest

from labtools.simulation.cluster.timing import Timing
from labtools.simulation.commands import scope
from labtools.simulation.search import fixed_search
from labtools.simulation.world.chance import Seed
from tests.designs import catalog
from tests.simulation.planted import edited, options_in, searching, simulate, story
from tests.simulation.slowed import slow_down
from tests.simulation.stepped import function_in
from tests.tools.commands import python

START = "    raft.draw_timeout()\n"
STARTS_LATE = "server.py", START, f"    time.sleep(5)\n{START}"
STANDS_AT_ONCE = "server.py", START, f"{START}    raft.deadline *= raft.id\n"
NEVER_WINS = "server.py", "len(addresses) // 2 + 1", "len(addresses) + 1"
POLLS_RARELY = "election.py", "time.sleep(0.005)", "time.sleep(0.1)"
ANY_PREVIOUS_TERM = "server.py", " or self.log[previous].term != request.prev_log_term", ""


def slow_6b(parent, *edits, factor=20):
    return slow_down(edited(parent, "6b", POLLS_RARELY, *edits), factor, factor)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("factor", "edits"), [(20, []), (1, [STARTS_LATE]), (20, [STANDS_AT_ONCE]), (1, [])]
)
def test_the_election_timeout_is_measured_whenever_the_first_election_is(tmp_path, factor, edits):
    folder = slow_down(edited(tmp_path, 6, *edits), factor, factor)
    with searching(folder, tmp_path / "spare") as search:
        assert 0.15 * factor < search.habits.timing.election_timeout < 0.31 * factor
        assert search.seed(7).is_fitted == (factor > 1)


@pytest.mark.slow
@pytest.mark.parametrize("factor", [1, 20])
def test_a_cluster_without_a_leader_is_slow_only_if_its_elections_are(tmp_path, factor):
    folder = slow_down(edited(tmp_path, 6, NEVER_WINS), factor, factor)
    with searching(folder, tmp_path / "spare") as search:
        assert (search.stretch > 1) == (factor > 1)


@pytest.mark.parametrize(
    ("timing", "stretch"),
    [
        (Timing(), 1),
        (Timing(0.6, work=10**6), 1),
        (Timing(4.5, work=200), 20),
        (Timing(4.5, work=3000), 4),
        (Timing(4.5, work=10**6), 2),
    ],
)
def test_cost_caps_the_stretch(timing, stretch):
    assert timing.stretch == stretch


def test_a_fitted_seed_makes_the_choices_of_its_number_and_passes_its_stretch_on():
    variant = Seed("14x9").variant(3)
    assert (str(variant), variant.number, variant.stretch) == ("14.3x9", 14, 9)
    assert variant.chance.number("any") == Seed("14.3").chance.number("any")


@pytest.mark.slow
def test_a_search_says_when_cost_has_kept_its_faults_short(tmp_path):
    folder = slow_down(edited(tmp_path, 6), timeouts=30, heartbeats=1)
    with searching(folder, tmp_path / "spare") as search:
        assert "between 150 and 300 ms" in scope.remark_on_timers(search)


def test_a_slow_bug_is_shown_in_its_own_seconds_and_repeats_on_the_page_and_in_a_test(
    step, tmp_path
):
    folder = slow_6b(tmp_path, ANY_PREVIOUS_TERM)
    found = simulate(folder, "--runs", 200)
    assert "election timeout about 4.5 s" in found.stderr
    assert "R7 of lab 6b" in found.stdout
    assert float(re.search(r"(?m)^> *([\d.]+) s", found.stdout)[1]) > 6  # two elections
    options = options_in(found.stdout)
    assert options[1].endswith("x20")
    assert story(simulate(folder, *options).stdout) == story(found.stdout)
    source = step(folder, *options).do("save_test")["source"]
    with pytest.raises(AssertionError, match="R7 of lab 6b"):
        function_in(source)()


@pytest.mark.slow
def test_a_slow_bug_keeps_its_likely_cause(tmp_path):
    whole_log = "server.py", "request.prev_log_index + len(request.entries)", "len(self.log) - 1"
    found = simulate(slow_6b(tmp_path, whole_log), "--runs", 200)
    assert re.search("The likely cause: .* match_index", found.stdout)


@pytest.mark.slow
@pytest.mark.parametrize("name", [str(program) for program in catalog.right_programs()])
def test_a_right_design_with_slow_timers_and_short_deadlines_is_not_accused(tmp_path, name):
    folder = slow_down(catalog.program_named(name).plant(tmp_path), timeouts=20, heartbeats=10)
    with searching(folder, tmp_path / "spare") as search:
        assert fixed_search.find(search, 1, 18) is None


@pytest.mark.slow
def test_a_first_election_after_more_than_30_s_is_no_standstill(tmp_path):
    folder = slow_down(edited(tmp_path, "6b", POLLS_RARELY), timeouts=220, heartbeats=30)
    with searching(folder, tmp_path / "spare") as search:
        assert fixed_search.find(search, 1, 6) is None
        assert search.tally.coverage.commits


@pytest.mark.slow
def test_the_grader_keeps_to_the_times_of_the_task_and_says_so(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    program = "labtools.simulation.commands.for_grader"
    result = json.loads(python("-m", program, slow_6b(tmp_path), "6b", "server.py", 3).stdout)
    assert (result["runs"], result["rule"]) == (3, "")
    assert result["remarks"][0].endswith("`labs simulate` makes them longer.")


@pytest.mark.slow
def test_real_servers_may_take_seconds_for_a_write(tmp_path):
    reply = "                return pb.SetValReply(success=success)\n"
    waits = "server.py", reply, f"                self.committed.wait(1.5)\n{reply}"
    done = simulate(slow_6b(tmp_path, waits), "--seconds", 1)
    assert done.returncode == 0 and "Real servers" not in done.stdout


@pytest.mark.slow
def test_a_run_that_grows_too_large_is_played_again_without_its_stretch(tmp_path):
    # Each call to a silent peer keeps its threads, and only a long silence makes that a flood.
    start = "threading.Thread(target=call).start()"
    many = "election.py", start, f"[{start} for _ in range(10)]"
    no_deadline = "election.py", "CALL_TIMEOUT = 1", "CALL_TIMEOUT = None"
    folder = slow_down(edited(tmp_path, "6b", POLLS_RARELY, many, no_deadline), 20, 10)
    with searching(folder, tmp_path / "spare") as search:
        plan = search.plan(Seed("6x20"))
        plans = iter([replace(plan, mix=replace(plan.mix, steady=3.6))])
        [result] = search.play_all(lambda: next(plans, None))
    assert (str(result.plan.seed), result.rule) == ("6x1", "")
    assert "flood of threads" in result.remarks[-1]


@pytest.mark.slow
def test_the_sleep_of_a_slow_loop_is_not_taken_for_the_election_timer(tmp_path):
    with searching(slow_6b(tmp_path), tmp_path / "spare") as search:
        known = search._workers.do(methodcaller("raft_variables", search.plan(search.seed(1))))
    assert known.timer == ("deadline",)
