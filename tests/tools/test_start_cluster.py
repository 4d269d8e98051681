"""`labs cluster FOLDER`: the addresses in config.conf, and scripts that leave a child behind."""

import errno
import socket
from unittest import mock

import psutil
import pytest

from labtools import lab_folder
from labtools.common.ports import free_port, listens
from labtools.common.waiting import wait_until
from labtools.course.files import write_missing
from labtools.launcher import cli, rehearsal
from tests.support.machine import needs_ipv6, needs_second_loopback
from tests.tools.watched import plain

pytestmark = needs_second_loopback

SERVER = """
import os, socket, sys, time
_, host, port = open("config.conf").readlines()[int(sys.argv[1])].split()
family = socket.AF_INET6 if ":" in host else socket.AF_INET
listener = socket.create_server((host.strip("[]"), int(port)), family=family)
print("serves", host)
listener.accept()
"""


def config(port, *hosts):
    return "".join(f"{number} {host} {port}\n" for number, host in enumerate(hosts))


@pytest.fixture
def start(start, tmp_path):
    def cluster(server, config):
        write_missing({"server.py": server, "config.conf": config}, tmp_path)
        return start("cluster", tmp_path)

    return cluster


@pytest.fixture
def refusal(tmp_path, capsys, monkeypatch):
    """Return the one line with which the command refuses a configuration."""
    monkeypatch.setattr(rehearsal, "_trial_scene", lambda *_: pytest.fail("it was accepted"))

    def refusal(text, *options, name="config.conf"):
        write_missing({"server.py": SERVER, name: text}, tmp_path)
        assert cli.main(["cluster", str(tmp_path), *options]) == 2
        (said,) = capsys.readouterr().err.splitlines()
        return said

    return refusal


@pytest.mark.slow
@pytest.mark.parametrize("options", [[], ["--watch"]])
@pytest.mark.parametrize(
    "hosts", ["127.0.0.1 127.0.0.1", "localhost 127.0.0.1", "0.0.0.0 127.0.0.2", "127.0.0.2 [::]"]
)
def test_two_servers_cannot_have_one_address(refusal, hosts, options):
    port = free_port()
    said = refusal(config(port, *hosts.split()), *options)
    assert f"config.conf: servers 0 and 1 would share port {port}" in said


@pytest.mark.slow
@pytest.mark.parametrize("name, options", [("config.conf", ["--watch"]), ("Config.conf", [])])
def test_servers_that_are_moved_to_one_host_need_a_port_each(refusal, name, options):
    said = refusal(config(free_port(), "127.0.0.2", "127.0.0.3"), *options, name=name)
    assert "all run on 127.0.0.1" in said


@pytest.mark.slow
def test_a_port_that_is_taken_on_the_server_s_host_is_refused(refusal):
    port = free_port()
    with socket.create_server(("127.0.0.2", port)):
        assert f"port {port} is taken" in refusal(config(port, "127.0.0.2"))


@pytest.mark.slow
@pytest.mark.parametrize("host", ["127.0.0.2", "no..name"])
def test_a_host_that_this_machine_does_not_have_is_refused(refusal, monkeypatch, host):
    text = config(free_port(), host)
    error = OSError(errno.EADDRNOTAVAIL, "")
    monkeypatch.setattr(socket.socket, "bind", mock.Mock(side_effect=error))
    assert f"'{host}' is not an address of this machine" in refusal(text)


@pytest.mark.parametrize("host", ["127.0.0.2", pytest.param("[::1]", marks=needs_ipv6)])
def test_one_port_serves_on_two_hosts(start, host):
    cluster = start(f"{SERVER}time.sleep(60)", config(free_port(), host, "127.0.0.3"))
    cluster.expect(r"server 1 \| serves 127.0.0.3")
    assert "does not listen" not in cluster.out


def test_a_port_that_is_taken_on_another_host_does_not_matter(start):
    port = free_port()
    with socket.create_server(("127.0.0.1", port)):
        start(f"{SERVER}time.sleep(60)", config(port, "127.0.0.2")).expect("serves 127.0.0.2")


def test_a_configuration_may_be_in_utf_16(tmp_path):
    (tmp_path / "config.conf").write_text("7 localhost 50000\r\n", "utf-16")
    assert lab_folder.server_ports(tmp_path / "config.conf") == {7: 50000}


def leaves_a_child(port, status, detach="pass"):
    """Return a server that ends; its child keeps its port and output, and is not in the trial."""
    return f"""{SERVER}
if port != "{port}" or not (child := os.fork()):
    time.sleep(60)
    sys.exit()
{detach}
print("child", child)
print("last words", end="")
sys.exit({status})
"""


@pytest.mark.parametrize("status", [0, 3])
def test_the_end_of_a_script_is_reported_and_frees_the_port_of_its_child(start, status):
    port = free_port()
    cluster = start(leaves_a_child(port, status), config(port, "127.0.0.1"))
    cluster.expect(rf"last words\n.*server 0 \| ended with exit status {status}")
    assert cluster.wait() == 1
    wait_until(lambda: not listens(port), "the child to end")


def test_a_crash_is_reported_although_the_child_has_left_the_process_group(start):
    port = free_port()
    server = leaves_a_child(port, 3, "os.setpgid(child, child)")
    cluster = start(server, config(port, "127.0.0.1"))
    child = psutil.Process(int(cluster.expect(r"child (\d+)")[1]))
    try:
        cluster.expect("ended with exit status 3")
        assert cluster.wait() == 1
    finally:
        child.kill()


def test_the_page_shows_the_exit_status_of_a_script_that_leaves_a_child(watch, tmp_path):
    crash = "server.py", "    server.start()", "    os.system('sleep 60 &'); os._exit(3)"
    watch("cluster", plain(tmp_path, "lab6", crash), 1).shows("rows", "ended with status 3")


@pytest.mark.slow
def test_a_port_that_the_system_has_reserved_is_refused_with_a_way_out(refusal, monkeypatch):
    port = free_port()
    bind = socket.socket.bind

    def bind_unless_reserved(sock, address):
        if address[1] == port:
            raise PermissionError
        bind(sock, address)

    monkeypatch.setattr(socket.socket, "bind", bind_unless_reserved)
    said = refusal(config(port, "127.0.0.1"))
    assert f"port {port} is reserved" in said and "--port" in said
