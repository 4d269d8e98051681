"""The benchmarks leave out a round in which a contestant fails, and say so."""

import contextlib
from functools import partial

import pytest

from labtools.common.waiting import Failure
from tests.benchmarks import __main__ as command
from tests.benchmarks import callers, lab05, overview, report
from tests.benchmarks.measure import Goal, Missing, Peer, Row, measure
from tests.benchmarks.processes import PEERS, duration, watching

GOAL = Goal("peer", 2.0)
TIMEOUT = TimeoutError("no reply")


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


def fake(outcomes):
    """Return a contestant that returns or raises the next of these in each round."""
    remaining = iter(outcomes)

    def contestant():
        outcome = next(remaining)
        if isinstance(outcome, Exception):
            raise outcome
        return outcome

    return contestant


def row_of(stack, our_outcomes, peer_outcomes):
    peer = fake(peer_outcomes)
    contestants = {"ours": fake(our_outcomes), "peer": Peer(stack, lambda servers: peer)}
    return Row(5, "saves", "1/s", "higher", contestants, [GOAL], rounds=len(our_outcomes))


def table_of(result):
    return "\n".join(report.table(result))


def test_a_round_in_which_the_peer_fails_gives_no_figure_of_either_side(stack):
    result = measure(row_of(stack, [30, 900, 50], [10, TIMEOUT, 10]), 3)
    assert result.figures == {"ours": [30, 50], "peer": [10, 10]}
    assert result.ratio("peer") == 4
    assert result.met(GOAL)
    assert "1 of 3 rounds left out:\n        round 2: peer failed: no reply" in table_of(result)
    assert report.summary([result]) == "1 goals met, 0 missed; rounds left out: 1"


@pytest.mark.parametrize(
    "peer_outcomes", [[TIMEOUT], [10, TIMEOUT], [TIMEOUT, 10, TIMEOUT], [TIMEOUT] * 3]
)
def test_a_row_has_no_ratio_unless_most_rounds_are_good(stack, peer_outcomes):
    result = measure(row_of(stack, [70] * len(peer_outcomes), peer_outcomes), 3)
    assert result.ratio("peer") is None
    assert result.met(GOAL) is None
    assert "so there is no ratio" in table_of(result)
    assert "7.00" not in table_of(result)
    assert report.summary([result]).startswith("0 goals met, 0 missed, 1 unknown")
    assert "|  | peer |  | >= 2, unknown |" in overview.table([(result, GOAL)])


def test_one_failure_of_ours_fails_the_goal_although_the_other_rounds_meet_it(stack, capsys):
    result = measure(row_of(stack, [30, AssertionError("a key is lost"), 30], [10] * 3), 3)
    assert result.figures == {"ours": [30, 30], "peer": [10, 10]}
    assert result.met(GOAL) is False
    assert "round 2: ours FAILED: a key is lost" in table_of(result)
    assert "FAILED: lab 5: saves" in report.summary([result])
    assert "Traceback" in capsys.readouterr().err


def test_a_missing_peer_costs_no_round(stack):
    result = measure(row_of(stack, [30, 40], [Missing("not installed")]), 2)
    assert result.figures == {"ours": [30, 40]}
    assert result.met(GOAL) is None
    assert not result.failures


@pytest.mark.parametrize(
    "our_outcomes, peer_outcomes, status",
    [([30], [10], 0), ([30], [TIMEOUT], 0), ([TIMEOUT], [10], 1), ([TIMEOUT], [TIMEOUT], 1)],
)
def test_only_a_failure_of_ours_fails_the_command(
    stack, monkeypatch, tmp_path, our_outcomes, peer_outcomes, status
):
    result = measure(row_of(stack, our_outcomes, peer_outcomes), 1)
    monkeypatch.setattr(command, "run_part", lambda *arguments: [result])
    monkeypatch.setattr(command, "RESULTS", tmp_path)
    monkeypatch.setattr(command, "leftovers", list)  # Other tests may have shared servers running.
    monkeypatch.setattr(report, "plot", lambda *arguments: None)
    monkeypatch.setattr(overview, "plot", lambda *arguments: None)
    assert command.main(["5"]) == status


def test_a_peer_is_started_anew_after_a_failure_and_only_then(stack):
    events = []
    rounds = fake([10, TIMEOUT, 10, 10])

    def start(servers):
        events.append("start")
        servers.callback(events.append, "stop")
        return rounds

    measure(Row(5, "saves", "1/s", "higher", {"ours": lambda: 30, "peer": Peer(stack, start)}), 4)
    assert events == ["start", "stop", "start"]


def test_the_error_of_a_caller_in_a_thread_is_raised():
    with pytest.raises(TimeoutError):
        callers.in_threads(lambda outcome: fake([outcome])(), [1, TIMEOUT, 3])


@pytest.fixture
def echo(spawn, tmp_path):
    script = tmp_path / "echo.py"
    script.write_text("while True: print(input(), flush=True)")
    return spawn(script)


def test_a_server_that_ends_fails_the_measurement(echo):
    with pytest.raises(Failure, match="a process ended"), watching([echo]):
        echo.kill()


def test_only_trouble_during_the_measurement_fails_it(echo):
    def report_election(term):
        echo.send(f"became candidate at term {term}")
        echo.expect("candidate")

    report_election(1)
    with watching([echo], "candidate"):
        pass
    with pytest.raises(Failure, match="at term 2"), watching([echo], "candidate"):
        report_election(2)


def test_a_client_that_has_retried_gives_no_duration(tmp_path):
    client = tmp_path / "client.py"
    client.write_text("print('timeout: retrying'); print('in 5.1 s')")
    assert duration(client) == 5.1
    with pytest.raises(Failure, match="timeout: retrying"):
        duration(client, trouble="retrying")


def test_a_warning_of_a_library_ends_the_peer(tmp_path):
    client = tmp_path / "client.py"
    client.write_text(
        "import logging, runpy\n"
        f"runpy.run_path({str(PEERS)!r})['exit_on_warning']()\n"
        "logging.getLogger('library').warning('no response from %s', 'node 3')\n"
        "print('in 5.1 s')\n"
    )
    with pytest.raises(Failure, match="status 1: no response from node 3"):
        duration(client)


@pytest.mark.slow
def test_a_round_in_which_a_node_of_kademlia_hangs_is_left_out(stack):
    pytest.importorskip("kademlia")
    networks = []

    def start(servers):
        networks.append(lab05.Kademlia(servers, 4))
        if len(networks) == 1:
            networks[0].nodes[-1].pause()  # The caller is in the first node, and can go on.
        return networks[-1].rate

    contestants = {"ours": lambda: 1e6, "peer": partial(Peer(stack, start), "save", 1)}
    result = measure(Row(5, "saves", "1/s", "higher", contestants, [GOAL]), 2)
    assert [failure.round_number for failure in result.failures] == [1]
    assert "Did not receive reply" in table_of(result)
    assert result.met(GOAL) is None
