"""The `labs` command and the servers of the two live pages on Windows."""

import contextlib
import shutil
import urllib.request

import pytest

from labtools.catalog import plain_folder
from labtools.common.ports import free_port, listens
from labtools.common.waiting import wait_until
from tests.simulation.planted import with_asyncio
from tests.support.edits import change
from tests.support.live_page import Events, do
from tests.windows.assignments import stop

LONG = 400  # s for a command that starts many scripts


def status(command):
    """Wait for the exit status in short steps, since Ctrl-C interrupts no wait for a process."""
    wait_until(lambda: not command.running, f"{command.name} to end", LONG)
    return command.wait()


@pytest.mark.parametrize("lab", "123456")
def test_the_demo_passes(labs, lab):
    demo = labs("demo", lab)
    assert status(demo) == 0 and demo.lines[-1].startswith(f"lab {lab}: ok: ")


def test_run_starts_a_script_and_lets_it_stop(labs):
    server = labs("run", 2, "server", 0)
    server.port()
    stop(server)
    assert server.lines[-1] == "Done"


@pytest.mark.parametrize(
    "what, sign", [("ring", r"node \d+ \| assigned node_id=26"), ("cluster", "I am a leader")]
)
def test_a_ring_and_a_cluster_start_and_end(labs, what, sign):
    port = free_port(count=3)
    launcher = labs(what, "-n", 2, "--port", port)
    launcher.expect(sign, LONG)
    stop(launcher)
    assert not listens(port) and not listens(port + 1)


def test_a_search_finds_what_a_power_cut_loses(labs, tmp_path):
    folder = shutil.copytree(plain_folder("6c"), tmp_path / "lab6c", copy_function=shutil.copyfile)
    change(folder / "server.py", "os.fsync(file.fileno())", "pass")
    search = labs("simulate", folder, "--seconds", LONG)
    assert status(search) == 1 and "unsynced changes" in search.transcript()


def test_a_search_clears_an_asyncio_server_after_real_ones_have_worked(labs, tmp_path):
    search = labs("simulate", with_asyncio(tmp_path, "6"), "--seconds", 5)
    assert status(search) == 0 and "Nothing found" in search.transcript()


def test_the_scenarios_pass(labs):
    scenarios = labs("scenarios", plain_folder("6c"))
    assert status(scenarios) == 0 and "6 passed" in scenarios.transcript()


def test_both_pages_are_served_show_their_servers_and_act(labs):
    launcher = labs("watch", "-n", 1, "--port", free_port(count=7))
    ring, raft = (int(launcher.expect(r"Open http://[\d.]+:(\d+)", LONG)[1]) for _ in range(2))
    for port in (ring, raft):
        for path, kind in (("", "html"), ("watch.js", "javascript"), ("watch.css", "css")):
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/{path}", timeout=20) as answer:
                assert answer.read() and answer.headers.get_content_subtype() == kind
    with contextlib.closing(Events(ring)) as events:
        events.until(lambda event: [node["state"] for node in event["nodes"]] == ["in sync"])
        assert do(ring, "save", {"key": "Казань", "text": "a city", "at": 24})[1]["success"]
        events.until(lambda event: event["nodes"][0]["own"] == 1)
    with contextlib.closing(Events(raft)) as events:
        events.until(lambda event: "leader" in [server.get("role") for server in event["servers"]])
        assert do(raft, "suspend", {"server": 0, "period": 5})[0] == 200
        launcher.expect("Sleeping for 5 seconds")
    stop(launcher)


def test_a_new_starter_is_judged_and_gets_a_report(labs, tmp_path):
    assert labs("new", 4, "моя работа").wait() == 0
    assert "**R1.**" in (tmp_path / "моя работа" / "TASK.md").read_text("utf-8")
    check = labs("check", 4, "моя работа", "--only", "server_reverses", "--report", "report.html")
    assert status(check) == 1 and "NotImplementedError: milestone 1" in check.out
    report = (tmp_path / "report.html").read_text("utf-8")
    assert "моя работа" in report and 'class="diagram' in report


@pytest.mark.parametrize("lab", "14")
def test_a_plain_solution_passes_its_check(labs, tmp_path, lab):
    # The default function, copy2, calls CopyFile2, which Wine 8 lacks.
    shutil.copytree(plain_folder(lab), tmp_path / "my work", copy_function=shutil.copyfile)
    assert status(labs("check", lab, "my work")) == 0
