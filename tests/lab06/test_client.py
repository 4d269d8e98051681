"""Lab 6's client, line by line, and the configuration that client and servers read."""

import contextlib
import signal

import pytest

from labtools.catalog import ROOT
from labtools.common.ports import listens
from labtools.common.waiting import wait_until
from tests.lab06.cluster import CLIENT, messages, rpc
from tests.support.harness import VirtualTime, load

read_config = load(ROOT / "lab06_raft/network/config.py").read_config


def test_the_client_answers_every_line_with_one(spawn):
    client = spawn(CLIENT)
    client.write("\n  \nfoo\nhelp\ngetleader\nconnect\nconnect x y\nsuspend\nsuspend -1\n")
    client.write("suspend 1 2\nsuspend 1234567890\nsetval a\nsetval a b c\ngetval\ngetval a b\n")
    client.write("connect 127.0.0.1 0x1\nconnect ::1\n\udcff\n")
    client.close_stdin()
    assert client.wait() == 0
    commands = "commands: connect ADDRESS PORT, getleader, suspend SECONDS, "
    commands += "setval KEY VALUE, getval KEY, "
    commands += "cas KEY EXPECTED VALUE, delete KEY, list [PREFIX], status, help, exit"
    assert client.lines == [
        "The client starts",
        f"Unknown command: foo; {commands}",
        commands,
        "Not connected: connect ADDRESS PORT comes first",
        "usage: connect ADDRESS PORT",
        "usage: connect ADDRESS PORT",
        *["usage: suspend SECONDS"] * 4,
        *["usage: setval KEY VALUE, one word each"] * 2,
        *["usage: getval KEY"] * 2,
        *["usage: connect ADDRESS PORT"] * 2,
        "The line is not valid UTF-8 (save the text as UTF-8): \\udcff",
        "The client ends",
    ]
    assert client.err == ""


def test_the_client_takes_an_ipv6_address_in_every_form(spawn):
    lines = ["connect ::1 1", "getleader", "connect [::1] 2", "getleader"]
    lines += ["connect [::1]:3", "getleader"]
    client = spawn(CLIENT, *(f"-c{line}" for line in lines))
    assert client.wait() == 1
    assert client.lines[1:-1] == [f"The server [::1]:{port} is unavailable" for port in (1, 2, 3)]


@pytest.mark.parametrize("key", ["\x03", "\x04"])
def test_ctrl_c_and_ctrl_d_end_the_client_on_a_terminal(key, spawn):
    client = spawn(CLIENT, tty=True)
    client.expect("> ")

    # readline misses a Ctrl-C in the very moment in which it begins to wait. A second one that
    # comes at once would take the last line with it: the terminal drops what is not read yet.
    def has_ended():
        with contextlib.suppress(OSError):
            client.write(key)
        return client.out_stream.expect("\nThe client ends\n", 5.0, whole_lines=False)

    wait_until(has_ended, "the end of the client")
    assert client.wait() == 0


def test_sigterm_ends_client_and_server(spawn, start):
    client, server = spawn(CLIENT), start(1).servers[0]
    client.expect("starts")
    server.expect("starts")
    for script in (client, server):
        script.signal(signal.SIGTERM)
        assert (script.wait(), script.err) == (0, "")


def test_no_leader_is_known_before_the_first_election(spawn, start):
    cluster = start(2)
    cluster.servers[1].kill()
    wait_until(lambda: listens(cluster.ports[0]))
    client = spawn(CLIENT)
    client.send(f"connect 127.0.0.1 {cluster.ports[0]}")

    def answer(line: str) -> str:
        client.send(line)
        return client.expect(r"^(False|No leader is known|0 127\.0\.0\.1:\d+|.* is unavailable)$")[
            1
        ]

    wait_until(lambda: answer("setval a 1") == "False", "an answer")
    known = f"0 127.0.0.1:{cluster.ports[0]}"
    wait_until(lambda: answer("getleader") in ("No leader is known", known), "an answer")


@pytest.mark.parametrize(
    "written", ["0 h 1\r\n1\th\t2\r\n", "\ufeff0 h 1\n1 h 2", "0 [h] 1\n\n1 h 2 # x"]
)
def test_a_configuration_may_come_from_any_editor(written, tmp_path):
    (tmp_path / "c").write_bytes(written.encode())
    assert read_config(tmp_path / "c") == {0: ("h", 1), 1: ("h", 2)}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_a_configuration_is_read_as_its_byte_order_mark_says(encoding, end, tmp_path):
    (tmp_path / "c").write_bytes(f"\ufeff0 h 1 # Казань{end}1 h 2{end}".encode(encoding))
    assert read_config(tmp_path / "c") == {0: ("h", 1), 1: ("h", 2)}


def test_only_a_comment_of_a_configuration_may_be_in_an_unknown_encoding(tmp_path):
    (tmp_path / "c").write_bytes("0 h 1 # Казань\n1 Казань 2\n".encode("cp1251"))
    with pytest.raises(ValueError, match=":2: not valid UTF-8"):
        read_config(tmp_path / "c")


@pytest.mark.parametrize("id", ["0", "7", "999999999"])
def test_the_id_of_a_server_has_up_to_9_digits(id, tmp_path):
    (tmp_path / "c").write_text(f"{id} h 1\n")
    assert read_config(tmp_path / "c") == {int(id): ("h", 1)}
    (tmp_path / "c").write_text(f"1{id:0>9} h 1\n")
    with pytest.raises(ValueError, match=":1: not `id address port`"):
        read_config(tmp_path / "c")


class Unavailable(rpc.grpc.RpcError):
    def code(self):
        return rpc.grpc.StatusCode.UNAVAILABLE

    def details(self):
        return "Socket closed"

    def trailing_metadata(self):
        return ()


def connected(failures):
    """Return our client, and the list of its calls; the first of them fail."""
    client, requests = load(ROOT / "lab06_raft/client.py").Client(), []

    def attempt(method, request, deadline):
        requests.append(request)
        if len(requests) <= failures:
            raise Unavailable
        return messages.SetValReply(success=True)

    client.target, client.attempt = "127.0.0.1:1", attempt
    return client, requests


def test_a_retry_carries_the_number_of_its_command_and_the_next_command_another_one(capsys):
    client, requests = connected(failures=1)
    client.onecmd("setval a 1")
    client.onecmd("setval a 2")
    assert capsys.readouterr().out == "True\nTrue\n"
    first, again, second = requests
    assert (first, first.sequence, second.sequence) == (again, 1, 2)
    assert 0 < first.client_id == second.client_id


def test_a_call_whose_connection_broke_is_made_once_more_and_not_without_end(capsys):
    client, requests = connected(failures=2)
    client.onecmd("setval a 1")
    assert capsys.readouterr().out == "The server 127.0.0.1:1 is unavailable\n"
    assert len(requests) == 2


@pytest.mark.slow
def test_a_server_has_2_s_for_an_answer_and_4_s_for_a_commit(monkeypatch, capsys):
    def answer(call, request, timeout):
        timeouts.append(timeout)
        return messages.SetValReply(success=True)

    module, timeouts = load(ROOT / "lab06_raft/client.py"), []
    client = module.Client()
    monkeypatch.setattr(module, "time", VirtualTime())
    monkeypatch.setattr(module.contact, "insist", answer)
    for line in ("connect 127.0.0.1 1", "suspend 1", "setval a 1"):
        client.onecmd(line)
    assert timeouts == [2.0, 4.0]
    assert capsys.readouterr().out == "True\n"
