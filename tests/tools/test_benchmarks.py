"""The benchmarks start only what the chosen rows need, report each failure, and go on after it."""

import contextlib
import subprocess
import sys
from functools import partial
from types import SimpleNamespace

import pytest
import zmq

from labtools.common.waiting import Failure
from tests.benchmarks import __main__ as command
from tests.benchmarks import callers, concurrent_writes, lab03, lab05, overview, report, startup
from tests.benchmarks.measure import Goal, Missing, Peer, Row, measure
from tests.benchmarks.processes import BARE, PEERS, duration, watching
from tests.support.marks import next_stage
from tests.support.processes import running

GOAL = Goal("peer", 2.0)
TIMEOUT = TimeoutError("no reply")


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def results(monkeypatch, tmp_path):
    """Return the folder that the command writes to."""
    monkeypatch.setattr(command, "RESULTS", tmp_path)
    monkeypatch.setattr(command, "leftovers", list)  # Other tests may have shared servers running.
    monkeypatch.setattr(report, "cpu", lambda: "a processor")  # It can start a process.
    monkeypatch.setattr(report, "plot", lambda *arguments: None)
    monkeypatch.setattr(overview, "plot", lambda *arguments: None)
    return tmp_path


@pytest.fixture
def fake_lab(monkeypatch, results):
    """Return a function that replaces a lab's rows. Lab 6 and the scripts get one quick row."""

    def replace(lab, rows):
        monkeypatch.setitem(sys.modules, f"tests.benchmarks.lab0{lab}", SimpleNamespace(rows=rows))

    replace(6, lambda stack: quick_rows(6, "a later row"))
    monkeypatch.setattr(startup, "rows", lambda lab: quick_rows(lab, "start of a script"))
    return replace


@pytest.fixture
def started(monkeypatch):
    """Return the list of the processes that the test starts."""
    processes = []

    class Recorded(subprocess.Popen):
        def __init__(self, *arguments, **options):
            super().__init__(*arguments, **options)
            processes.append(self)

    monkeypatch.setattr(subprocess, "Popen", Recorded)
    return processes


def quick_rows(lab, what):
    yield Row(lab, what, "s", "lower", {"ours": lambda: 1.0})


def throw(error):
    raise error


def table_and_summary(results):
    return (results / "table.txt").read_text().split("goals met")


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
def test_only_a_failure_of_ours_fails_the_command(fake_lab, our_outcomes, peer_outcomes, status):
    def rows(stack):
        yield row_of(stack, our_outcomes, peer_outcomes)

    fake_lab(5, rows)
    assert command.main(["5"]) == status


@pytest.mark.parametrize("part", command.MODULES)
def test_rows_that_are_left_out_start_no_process(results, monkeypatch, part):
    def refuse(script, path, *arguments, **options):
        raise AssertionError(f"{path} is started")

    monkeypatch.setattr("labtools.common.processes.Script.__init__", refuse)
    with pytest.raises(SystemExit, match="2"):
        command.main([part, "--only", "no such row"])


def test_a_row_starts_only_its_own_server_and_only_once(results, started):
    assert command.main(["1", "--rounds", "2", "--only", "start of lab01_udp/client.py"]) == 0
    servers = [process for process in started if "server" in " ".join(process.args)]
    assert len(servers) == 1


def test_a_choice_of_no_row_is_an_error_and_keeps_the_earlier_results(fake_lab, results, capsys):
    command.main(["6"])
    earlier = {file: file.read_bytes() for file in results.iterdir()}
    with pytest.raises(SystemExit, match="2"):
        command.main(["6", "--only", "a typo"])
    assert "no row of these labs has 'a typo'" in capsys.readouterr().err
    assert {file: file.read_bytes() for file in results.iterdir()} == earlier


def test_a_ring_that_does_not_start_fails_only_its_rows(fake_lab, results, monkeypatch):
    nodes = []

    def broken_ring(stack, *arguments):
        nodes.append(stack.enter_context(running(BARE, "udp-server")))
        raise Failure("a node has ended")

    monkeypatch.setattr(lab05, "Ring", broken_ring)
    monkeypatch.setattr(lab05.rings, "rows", lambda: quick_rows(5, "a later row"))
    assert command.main(["5", "6", "--only", "a find, 64 nodes|a later row"]) == 1
    table, summary = table_and_summary(results)
    assert "ours FAILED: set-up: a node has ended" in table
    assert "lab 5: a later row" in table
    assert "lab 6: a later row" in table
    assert summary.count("FAILED: lab 5") == 2
    assert [node.running for node in nodes] == [False]


@pytest.mark.parametrize("step", ["set-up", "tear-down"])
def test_a_failure_outside_a_row_keeps_earlier_rows_and_later_labs(fake_lab, results, step):
    servers = []

    def rows(stack):
        servers.append(stack.enter_context(running(BARE, "udp-server")))
        yield from quick_rows(5, "an earlier row")
        if step == "set-up":
            raise OSError("the disk is full")
        stack.callback(throw, OSError("the disk is full"))

    fake_lab(5, rows)
    assert command.main(["5", "6"]) == 1
    table, summary = table_and_summary(results)
    assert "the disk is full" in table
    assert "FAILED: lab 5" in summary
    assert "an earlier row" in (results / "lab5.txt").read_text()
    assert "lab 5: start of a script" in table
    assert "lab 6: a later row" in table
    assert not servers[0].running


@pytest.mark.parametrize("error", ["ImportError", "SystemExit"])
def test_a_failed_import_does_not_lose_the_later_labs(fake_lab, results, monkeypatch, error):
    (results / "broken.py").write_text(f"raise {error}('grpc is missing')")
    monkeypatch.setattr(sys.modules["tests.benchmarks"], "__path__", [str(results)])
    monkeypatch.setitem(command.MODULES, "5", "broken")
    assert command.main(["5", "6"]) == 1
    table, summary = table_and_summary(results)
    assert "lab 6: a later row" in table
    assert "FAILED: lab 5: any remaining rows are skipped: grpc is missing" in summary


def test_ctrl_c_ends_the_run_even_if_the_tear_down_fails(fake_lab, capsys):
    def rows(stack):
        stack.callback(throw, OSError("the disk is full"))
        yield Row(5, "saves", "s", "lower", {"ours": partial(throw, KeyboardInterrupt())})

    fake_lab(5, rows)
    with pytest.raises(KeyboardInterrupt):
        command.main(["5", "6"])
    assert "a later row" not in capsys.readouterr().out


@next_stage
def test_rows_of_gets_need_no_rows_of_sets(results, monkeypatch):
    ring = lab05.Ring
    monkeypatch.setattr(lab05, "Ring", lambda stack, count, *rest: ring(stack, 2, *rest))
    monkeypatch.setattr(lab05, "Kademlia", lambda *arguments: throw(Missing("not needed")))
    monkeypatch.setattr(lab05, "OPERATIONS", 32)
    only = "gets, 16 nodes, 1 client, through|gets, 16 nodes, 1 client, with callers"
    assert command.main(["5", "--rounds", "1", "--only", only]) == 0
    table, _ = table_and_summary(results)
    assert table.count("lab 5: gets") == 3


@next_stage
@pytest.mark.parametrize("lab, only", [("5", "one gather"), ("6", "threads, in memory")])
def test_concurrent_writes_have_a_figure_of_ours(results, monkeypatch, lab, only):
    monkeypatch.setattr(concurrent_writes, "SAVES", 100)
    monkeypatch.setattr(concurrent_writes, "WRITES", 32)
    monkeypatch.setattr(concurrent_writes.store, "ROUNDS", 1)
    monkeypatch.setattr(concurrent_writes, "Peer", lambda *arguments: lambda: 1.0)
    # An election on a busy machine would fail the round.
    monkeypatch.setattr("tests.benchmarks.clusters.watching", lambda servers, _: watching(servers))
    assert command.main([lab, "--rounds", "1", "--only", only]) == 0
    table, _ = table_and_summary(results)
    assert table.count(f"lab {lab}: ") == 1 and "    ours " in table


@next_stage
@pytest.mark.filterwarnings("ignore:Socket.socket_type is deprecated")
@pytest.mark.parametrize("victim", [0, 1], ids=["broker", "worker"])
@pytest.mark.parametrize("measured", [lab03.p50, lab03.rate])
def test_lab_3_times_out_if_a_server_dies(stack, started, monkeypatch, measured, victim):
    connected = lab03.connected

    @contextlib.contextmanager
    def connect_and_kill(*arguments):
        with connected(*arguments) as clients:
            started[victim].kill()
            yield clients

    monkeypatch.setattr(lab03, "connected", connect_and_kill)
    monkeypatch.setattr(lab03, "TIMEOUT", 500)
    ports = lab03.pipeline(stack, lab03.our_broker, lab03.our_worker)
    with zmq.Context() as context, pytest.raises(TimeoutError, match="no answer from the broker"):
        measured(context, *ports)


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
