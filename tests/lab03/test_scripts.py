"""Lab 3's scripts as processes: addresses, input of any kind, start and end."""

import re
import signal
import socket

import pytest
import zmq

from labtools.catalog import ROOT
from labtools.common.ports import free_port
from labtools.common.waiting import PATIENCE, pass_time, wait_until
from tests.lab03.parts import CLIENT, GCD, PRIME, SERVER
from tests.support.edits import copy_to_edit
from tests.support.machine import needs_ipv6


def test_a_client_whose_output_has_no_reader_ends_with_an_answer_to_any_client(
    shared_pipeline,
):
    client = shared_pipeline.client(head=0)
    other = shared_pipeline.client()

    def ended():
        other.send("isprime 7")
        other.expect("7 is prime")
        return not client.running

    wait_until(ended, "the end of the client")
    assert client.wait() == 0
    assert client.err == ""


def test_a_host_that_does_not_resolve_is_one_line_for_each_command(spawn):
    client = spawn(CLIENT, 1, 2, "--host", "no-such-host.invalid")
    worker = spawn(PRIME, 1, 2, "--host", "no-such-host.invalid")
    client.send("isprime 7")
    client.close_stdin()
    assert client.wait() == 0 and client.err == ""
    assert client.out == "The server no-such-host.invalid:2 is not reachable\n" * 2
    worker.expect_err("waiting for a server at no-such-host.invalid:2")
    worker.interrupt()
    assert worker.wait(5) == 0


def test_a_worker_at_the_port_for_clients_does_not_answer_its_own_answers(parts):
    """The server publishes at both ports; so the types of the sockets are right."""
    parts.start_all()
    parts.spawn(GCD, parts.ports[1], parts.ports[3]).expect("Ready")
    client = parts.client()
    client.send("gcd 4 6")
    client.expect("^gcd for 4 6 is 2 : expected gcd")
    client.send("isprime 7")
    client.expect("^7 is prime$")
    assert client.out.count("expected") == 1


@needs_ipv6
def test_all_parts_meet_over_ipv6(spawn):
    server = spawn(SERVER, 0, 0, 0, 0, "--host", "::1")
    ports = re.findall(r"\[::1\]:(\d+)", server.expect("^Listening on .*$")[0])
    spawn(PRIME, *ports[2:], "--host", "::1").expect("Ready")
    client = spawn(CLIENT, *ports[:2], "--host", "[::1]")
    client.send("isprime 7")
    client.expect("^7 is prime$")


@pytest.mark.parametrize("taken", range(4))
def test_each_taken_port_is_one_line_naming_it_and_exit_1(parts, taken, peer):
    _, parts.ports[taken] = peer.bind(zmq.PULL)
    server = parts.spawn(SERVER, *parts.ports)
    assert server.wait() == 1 and server.out == ""
    assert server.err.count("\n") == 1 and f"127.0.0.1:{parts.ports[taken]}:" in server.err


def test_the_same_port_given_twice_is_one_line_naming_it_and_exit_1(parts):
    server = parts.spawn(SERVER, *parts.ports[:3], parts.ports[0])
    assert server.wait() == 1 and server.out == ""
    assert server.err.count("\n") == 1 and f"127.0.0.1:{parts.ports[0]}:" in server.err


def test_ctrl_c_ends_a_client_that_waits_for_an_answer(prime_pipeline):
    client = prime_pipeline.client(tty=True)
    client.expect("> ")
    client.send("isprime 7")
    client.expect("7 is prime\n> ")
    prime_pipeline.prime_worker.pause()
    client.send("isprime 9")
    client.expect("isprime 9\n")
    client.write("\x03")
    assert client.wait(5) == 0
    assert "No answer" not in client.out and "Traceback" not in client.out


# --- Start and end ---


def test_port_0_picks_free_ports_and_the_ready_line_names_them(spawn):
    server = spawn(SERVER, 0, 0, 0, 0)
    ports = server.expect(
        r"^Listening on client_inputs 127\.0\.0\.1:(\d+), client_outputs 127\.0\.0\.1:(\d+), "
        r"worker_inputs 127\.0\.0\.1:(\d+), worker_outputs 127\.0\.0\.1:(\d+)$"
    ).groups()
    spawn(PRIME, *ports[2:]).expect("Ready for isprime N")
    client = spawn(CLIENT, *ports[:2])
    client.send("isprime 7")
    client.expect("7 is prime")


@pytest.mark.parametrize("signum", [signal.SIGINT, signal.SIGTERM])
def test_every_part_stops_cleanly_while_the_others_run(pipeline, signum):
    client = pipeline.client()
    client.send("isprime 7")
    client.expect("7 is prime")
    for script in (client, pipeline.prime_worker, pipeline.broker, pipeline.gcd_worker):
        script.signal(signum)
        assert script.wait(5) == 0
        assert script.err == ""


def test_workers_stop_while_they_wait_for_a_server(parts):
    worker = parts.prime()
    worker.expect_err("waiting for a server at 127.0.0.1")
    worker.interrupt()
    assert worker.wait(5) == 0


def test_the_client_stops_while_it_waits_for_a_server(parts):
    with socket.create_server(("127.0.0.1", parts.ports[1])) as listener:
        listener.settimeout(PATIENCE)
        client = parts.client(tty=True)
        listener.accept()[0].close()  # it has started, and now waits for 3 s
    client.write("\x03")
    assert client.wait(5) == 0
    assert "Traceback" not in client.out


@pytest.mark.parametrize("script", ["prime.py", "gcd.py", "client.py"])
def test_swapped_ports_are_reported(spawn, shared_ports, script):
    name, (first, second) = "worker", shared_ports[2:]
    if script == "client.py":
        name, (first, second) = "client", shared_ports[:2]
    part = spawn(f"lab03_zmq/{script}", second, first)
    expect = part.expect if script == "client.py" else part.expect_err
    expect(f"127.0.0.1:{first} is not the server's {name}_outputs: are the ports in")


def test_a_worker_with_swapped_ports_says_so_when_its_server_starts_later(parts):
    _, _, third, fourth = parts.ports
    worker = parts.spawn("lab03_zmq/gcd.py", fourth, third)
    worker.expect_err("waiting for a server at")
    parts.server()
    worker.expect_err("is not the server's worker_outputs: are the ports in the right order")


def test_a_server_that_starts_again_with_its_ports_in_the_right_order_is_found(parts):
    first, second, third, fourth = parts.ports
    swapped = parts.spawn(SERVER, second, first, fourth, third)
    swapped.expect("Listening")
    client, worker = parts.client(), parts.gcd()
    client.expect("is not the server's client_outputs")
    worker.expect_err("is not the server's worker_outputs")
    swapped.kill()
    parts.server()
    worker.expect("Ready")
    client.send("gcd 4 6")
    client.expect("^gcd for 4 6 is 2$")


def test_a_worker_that_was_connected_finds_the_server_after_one_with_swapped_ports(parts):
    server, worker = parts.server(), parts.gcd()
    worker.expect("Ready")
    server.kill()
    first, second, third, fourth = parts.ports
    swapped = parts.spawn(SERVER, first, second, fourth, third)
    swapped.expect("Listening")
    pass_time(1.0)  # in which the worker tries to connect
    swapped.kill()
    parts.server()
    client = parts.client()

    def answered():
        client.send("gcd 4 6")
        return client.expect("no worker|not reachable|gcd for 4 6 is 2")[0].startswith("gcd")

    wait_until(answered, "an answer")


def test_a_client_with_a_wrong_first_port_answers_every_command(parts):
    parts.server()
    client = parts.spawn(CLIENT, parts.ports[2], parts.ports[1])
    client.send("isprime 7")
    client.expect("does not confirm: isprime 7")
    pass_time(1.0)
    client.send("isprime 11")
    client.expect("does not confirm: isprime 11")


def test_an_answer_that_does_not_repeat_the_line_is_shown_but_does_not_count(parts, peer):
    parts.server()
    lines = peer.connect(zmq.SUB, parts.ports[2], b"upper")
    answers = peer.connect(zmq.PUB, parts.ports[3])
    client = parts.spawn(CLIENT, *parts.ports[:2], "-c", "upper abc")
    assert lines.poll(20_000) and lines.recv() == b"upper abc"
    answers.send(b"ABC")
    assert client.wait() == 1
    assert client.lines == [
        "ABC",
        "No answer within 2 s to: upper abc (an answer must repeat the arguments)",
    ]


def test_a_copy_of_gcd_py_with_another_function_is_a_new_worker(parts, tmp_path):
    lab = copy_to_edit(ROOT / "lab03_zmq", tmp_path / "lab")
    (lab / "lcm.py").write_text((lab / "gcd.py").read_text().replace("gcd", "lcm"))
    parts.server()
    parts.spawn(lab / "lcm.py", *parts.ports[2:]).expect("Ready for lcm")
    client = parts.spawn(CLIENT, *parts.ports[:2], "-c", "lcm 4 6")
    assert client.wait() == 0
    assert client.out == "lcm for 4 6 is 12\n"


def test_all_parts_meet_at_localhost(parts):
    host = ("--host", "localhost")
    parts.spawn(SERVER, *parts.ports, *host).expect("Listening on client_inputs 127.0.0.1")
    parts.spawn(GCD, *parts.ports[2:], *host).expect("Ready")
    client = parts.spawn(CLIENT, *parts.ports[:2], *host, "-c", "gcd 4 6")
    assert client.wait() == 0
    assert client.out == "gcd for 4 6 is 2\n"


def test_a_worker_names_the_first_port_if_it_is_not_the_servers(spawn, shared_ports):
    lines, _, _, outputs = shared_ports
    worker = spawn("lab03_zmq/prime.py", lines, outputs)
    worker.expect_err(f"127.0.0.1:{lines} is not the server's worker_inputs: are the ports in")
    nothing = free_port()
    worker = spawn("lab03_zmq/prime.py", nothing, outputs)
    worker.expect_err(f"waiting for a server at 127.0.0.1:{nothing}")
    worker.interrupt()
    assert worker.wait(5) == 0


def test_a_server_whose_host_does_not_exist_names_it_with_the_first_port(spawn):
    server = spawn(SERVER, 1001, 1002, 1003, 1004, "--host", "no-such-host.invalid")
    assert server.wait() == 1
    assert server.err.startswith("server.py: cannot listen on no-such-host.invalid:1001: ")


def test_a_client_names_the_port_where_no_server_is(spawn, shared_ports):
    nothing = free_port()
    client = spawn(CLIENT, shared_ports[0], nothing)
    client.expect(f"The server 127.0.0.1:{nothing} is not reachable")


def test_the_handout_s_name_primer_starts_the_worker_for_primes(parts):
    parts.server()
    parts.spawn("lab03_zmq/primer.py", *parts.ports[2:]).expect("Ready for isprime")
    client = parts.client()
    client.send("isprime 7")
    client.expect("^7 is prime$")
