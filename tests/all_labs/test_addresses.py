"""Addresses at every script: taken ports, --host, IPv6, unknown hosts, and how to write them."""

import re

import pytest

from labtools.catalog import ROOT
from tests.all_labs.scripts import ONE_SHOT_LABS, SERVERS
from tests.support.harness import load
from tests.support.machine import needs_ipv6


@pytest.mark.parametrize("script, arguments", SERVERS)
def test_a_taken_port_is_one_line_naming_it_and_exit_1(spawn, tmp_path, script, arguments):
    first = spawn(script, *arguments, cwd=tmp_path)
    port = first.port()
    second = spawn(script, port, *arguments[1:], cwd=tmp_path)
    assert second.wait() == 1
    assert second.out == ""
    assert second.err.count("\n") == 1 and f"127.0.0.1:{port}" in second.err
    assert first.running
    assert re.match(rf"Listening on .*127\.0\.0\.1:{port}\b", first.out)  # loopback by default


@pytest.mark.parametrize("script, arguments", SERVERS)
@needs_ipv6
def test_a_server_listens_where_host_says(spawn, tmp_path, script, arguments):
    server = spawn(script, *arguments, "--host", "::1", cwd=tmp_path)
    assert "[::1]:" in server.expect("^Listening on .*$")[0]


UNKNOWN_HOSTS = ["no-such-host.invalid", "no..name"]


@pytest.mark.parametrize("script, arguments", SERVERS)
@pytest.mark.parametrize("host", UNKNOWN_HOSTS)
def test_a_host_that_does_not_exist_is_one_line_and_exit_1(
    spawn, tmp_path, script, arguments, host
):
    process = spawn(script, *arguments, "--host", host, cwd=tmp_path)
    assert process.wait() == 1
    assert process.err.count("\n") == 1


@pytest.mark.parametrize("lab, more", ONE_SHOT_LABS)
@pytest.mark.parametrize("host", UNKNOWN_HOSTS)
def test_a_server_name_that_does_not_resolve_is_one_line(spawn, tmp_path, lab, more, host):
    (tmp_path / "source").touch()
    process = spawn(f"{lab}/client.py", f"{host}:5555", *more, cwd=tmp_path)
    assert process.wait() == 1
    assert process.err.count("\n") == 1 and host in process.err


@pytest.mark.parametrize(
    "text, expected",
    [
        ("127.0.0.1:5555", ("127.0.0.1", 5555)),
        ("localhost:0", ("localhost", 0)),
        ("[::1]:65535", ("::1", 65535)),
    ],
)
def test_an_address_is_a_host_and_a_port(text, expected):
    assert load(ROOT / "lab01_udp/cli").parse_address(text) == expected
