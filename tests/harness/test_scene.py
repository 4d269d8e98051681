"""What a check sees of a program: its output, its ports, its end, and the trace of it all."""

import socket
import sys
from socket import AF_INET, AF_INET6, SOCK_STREAM

import psutil
import pytest

from labtools.author import Failed, Unobservable, wait
from labtools.datatypes.jobs import Job
from labtools.grading.runner import judge
from labtools.harness import ports, program, waits
from tests.support.machine import needs_ipv6

NEVER = 3600  # s; a wait that takes its whole timeout hangs the test
LISTENS = "import socket, sys; s = socket.create_server(('127.0.0.1', int(sys.argv[1]))); input(1)"


@pytest.fixture
def job(tmp_path):
    return Job(1, "gate", "", home=str(tmp_path))


@pytest.fixture
def scene(scene, monkeypatch):
    for module in (program, waits):
        monkeypatch.setattr(module, "GRACE_TIME", 0)
    return scene


def start(scene, role, source, *args):
    scene.scripts[role] = f"{role}.py"
    (scene.folder / f"{role}.py").write_text(source, "utf-8")
    return scene.start(role, *args)


@pytest.mark.slow
def test_an_answer_on_stderr_counts(scene):
    client = start(scene, "client", "import sys; print(input()[::-1], file=sys.stderr)")
    assert client.ask("мир", r"\w+", "")[0] == "рим"


@pytest.mark.slow
def test_the_source_in_a_traceback_is_no_answer(scene):
    client = start(scene, "client", "print('7 is prime', unknown)")
    with pytest.raises(Failed) as failure:
        client.expect("7 is prime", timeout=NEVER)
    assert "NameError" in failure.value.seen and client.out == ""


@pytest.mark.slow
def test_no_line_of_a_failed_grpc_call_is_an_answer(scene):
    error = "<_InactiveRpcError of RPC that terminated with:\n\tdetails = 7\n>"
    client = start(scene, "client", f"raise Exception({error!r})")
    assert client.ends(20) and client.out == ""
    assert "\tdetails = 7" in scene.with_exceptions("")


@pytest.mark.slow
def test_a_wait_ends_when_the_server_has_died_and_the_report_says_why(scene):
    server = start(scene, "server", "1 / 0")
    client = start(scene, "client", "input()")
    with pytest.raises(Failed):
        wait(lambda: False, server, expected="a file", timeout=NEVER)
    with pytest.raises(Failed) as failure:
        client.expect("an answer", timeout=NEVER)
    seen = scene.with_exceptions(failure.value.seen)
    assert "server.py had an exception" in seen and "ZeroDivisionError" in seen
    assert scene.with_exceptions(seen) == seen


@pytest.mark.slow
@pytest.mark.linux
@pytest.mark.parametrize("limits", [{"timeout": NEVER}, {"idle": NEVER, "busy": NEVER}])
def test_a_wait_ends_when_an_exception_has_ended_a_thread(scene, limits):
    source = "import threading; input(); threading.Timer(0.1, lambda: 1 / 0).start(); input()"
    scene.exceptions_are_final = True
    server = start(scene, "server", source)
    server.type("")
    with pytest.raises(Failed) as failure:
        waits.wait(lambda: False, server, expected="an answer", **limits)
    assert server.running and "ZeroDivisionError" in failure.value.seen


@pytest.mark.slow
def test_by_default_a_wait_goes_on_after_an_exception_has_ended_a_thread(scene):
    source = "import threading, time; threading.Thread(target=lambda: 1 / 0).start()\n"
    server = start(scene, "server", source + "time.sleep(1.5); print('done'); input()")
    server.expect("done", timeout=NEVER)
    assert server.has_own_error and not server.has_broken(since=0)


@pytest.mark.slow
def test_a_wait_goes_on_after_an_exception_that_the_program_has_caught(scene):
    scene.exceptions_are_final = True
    source = "import time, traceback\ntry: 1 / 0\nexcept Exception: traceback.print_exc()\n"
    server = start(scene, "server", source + "time.sleep(1.5); print('done'); input()")
    assert waits.wait(lambda: "done" in server.out, server, timeout=NEVER)


@pytest.mark.slow
@pytest.mark.linux
def test_an_answer_is_complete_when_the_client_reads_again(scene, monkeypatch):
    monkeypatch.setattr(program, "QUIET_TIME", NEVER)
    client = start(scene, "client", "while True: print(end='x\\n' * int(input()))")
    for count in (3, 0, 5000, *range(20)):
        assert client.answer(str(count), NEVER) == "x\n" * count


@pytest.mark.slow
def test_a_client_that_does_not_read_cannot_block_the_test(scene):
    client = start(scene, "client", "import time; time.sleep(3600)")
    with pytest.raises(Failed):
        client.ask("x" * 1_000_000, "y", "an answer", timeout=0.1)


@pytest.mark.slow
def test_the_trace_has_what_each_program_was_told_and_did(scene):
    start(scene, "server", "input()").kill()
    second = start(scene, "server", "print(input() * 2)", 5)
    second.type("ab")
    assert second.ends(20)
    events = [(event.lane, event.kind, event.text) for event in scene.trace.events()]
    assert events[1] == ("server", "fault", "killed")
    assert [event[1:] for event in events if event[0] == "server 2"] == [
        ("start", "server.py 5"),
        ("typed", "ab"),
        ("printed", "abab"),
        ("exit", "ended with status 0"),
    ]


@pytest.mark.slow
def test_the_teacher_s_command_line_replaces_the_task_s(scene, job):
    job.arguments["server"] = ["--port", "{1}"]
    server = start(scene, "server", "import sys; print(*sys.argv[1:])", 80)
    assert server.ends(20) and server.out == "--port 80\n"


@pytest.mark.slow
def test_programs_have_the_labs_packages_and_not_the_grader_s(scene):
    names = "zmq grpc grpc_tools google.protobuf json psutil yaml pytest labtools"
    source = "import importlib.util as u, sys; print(*filter(u.find_spec, sys.argv[1:]))"
    server = start(scene, "server", source, *names.split())
    assert server.ends(20) and server.out.split() == names.split()[:5]


@pytest.fixture(params=[sys.platform, "darwin"])
def any_system(request, monkeypatch):
    """Run a test here, and as on macOS, where every process is "running" and has no /proc."""
    if request.param == "darwin":
        monkeypatch.setattr(sys, "platform", "darwin")
        monkeypatch.setattr(psutil.Process, "status", lambda process: "running")
        monkeypatch.setattr(program.Program, "awaits_input", lambda client: False)


@pytest.mark.slow
def test_a_silent_client_that_is_idle_is_ready(scene, monkeypatch, any_system):
    monkeypatch.setattr("labtools.harness.scene.PROMPT_TIME", 0)
    monkeypatch.setattr("labtools.harness.scene.START_TIME", NEVER)
    (scene.folder / "client.py").write_text("print(input() * 2)")
    scene.scripts["client"] = "client.py"
    assert scene.start_client().ask("ab", "abab", "the line twice", NEVER)


@pytest.mark.slow
def test_a_client_that_still_computes_is_awaited(scene, monkeypatch, any_system):
    monkeypatch.setattr("labtools.harness.scene.PROMPT_TIME", 0)
    (scene.folder / "client.py").write_text("sum(range(10**7)); print('up'); input()")
    scene.scripts["client"] = "client.py"
    assert scene.start_client().out in ("up", "up\n")  # The newline is a write of its own.


def test_a_check_that_cannot_observe_does_not_pass(scene):
    def blind(scene):
        raise Unobservable("no threads are listed")

    outcome = judge.verdict(scene, blind)
    assert (outcome.status, outcome.seen) == (
        "unjudged",
        "cannot be observed: no threads are listed",
    )


@pytest.mark.slow
@pytest.mark.parametrize("uses_port", [True, False])
def test_the_gate_notices_a_port_that_it_has_not_given(scene, job, uses_port):
    port = scene.port(5555)
    server = start(scene, "server", LISTENS, port if uses_port else 0)
    listening = scene.wait_for_port(server, port, "a port")
    assert (listening == {port}) == uses_port
    server.stop()
    assert job.findings.fixed_port != uses_port


@pytest.mark.slow
@pytest.mark.parametrize("has_proc", {ports.HAS_PROC, False})
@pytest.mark.parametrize(
    "host, family", [("127.0.0.1", AF_INET), pytest.param("::1", AF_INET6, marks=needs_ipv6)]
)
def test_ports_that_listen_are_counted_without_their_connections(
    host, family, has_proc, monkeypatch
):
    monkeypatch.setattr(ports, "HAS_PROC", has_proc)
    with socket.create_server((host, 0), family=family) as server:
        address = server.getsockname()
        assert ports.count(address[1], SOCK_STREAM, ports.TCP_LISTEN) == 1
        with socket.create_connection(address[:2]), server.accept()[0]:
            assert ports.count(address[1], SOCK_STREAM, ports.TCP_LISTEN) == 1
    assert ports.count(address[1], SOCK_STREAM, ports.TCP_LISTEN) == 0


def test_work_is_one_folder_and_a_new_folder_is_empty(scene):
    for make in (scene.work, scene.new_folder):
        (make() / "file").touch()
    assert (scene.work() / "file").exists() and not list(scene.new_folder().iterdir())


@pytest.mark.slow
def test_the_steps_have_each_fault_of_a_program(scene):
    server = start(scene, "server", "input()")
    for fault in (server.pause, server.resume, server.kill):
        fault()
    assert scene.tried[1:] == ["freeze server", "resume server", "kill server"]


def test_the_steps_of_a_check_that_polls_do_not_bury_the_others(scene):
    for step in [*"ab" * 500, "cut", *"ab" * 500]:
        scene.note_step(step, each_time=True)
    assert scene.tried == [*"ababab", "and so on", "cut", "and so on"]


def test_a_report_shortens_the_paths_in_each_copy_of_the_submission(scene):
    for folder in scene.folder, scene.copy_folder(), scene.copy_folder():
        assert judge.without_folders(scene, f'File "{folder / "node.py"}"') == 'File "node.py"'


WITH_A_CHILD = """import multiprocessing, time
if __name__ == "__main__":
    context = multiprocessing.get_context("forkserver")
    queue = context.Queue()
    child = context.Process(target=time.sleep, args=[3600])
    child.start()
    print("child", child.pid)
    input()
"""


@pytest.mark.slow
def test_the_helpers_of_multiprocessing_are_no_processes_of_a_program(scene):
    server = start(scene, "server", WITH_A_CHILD)
    child = int(server.expect(r"child (\d+)\n", timeout=NEVER)[1])
    assert {process.pid for process in server.processes()} == {server.pid, child}
