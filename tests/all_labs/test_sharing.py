"""The servers that tests share: each starts once, and one that fails is named and replaced."""

import contextlib

import pytest

from tests.support.sharing import SharedServers


@pytest.fixture
def servers(tmp_path):
    (tmp_path / "server.py").write_text("import sys\nwhile True: print(input(), file=sys.stderr)")
    with contextlib.closing(SharedServers(tmp_path)) as servers:
        yield servers


def start(spawn, *arguments):
    return spawn("server.py", *arguments)


def test_each_command_line_has_one_server_until_all_are_closed(servers):
    first = servers.get(start)
    other = servers.get(start, "--verbose")
    servers.check()
    assert servers.get(start) is first is not other
    servers.close()
    assert not first.running and not other.running


@pytest.mark.parametrize("fault", ["end", "traceback"])
def test_a_server_that_has_failed_fails_one_test_and_is_replaced(servers, fault):
    server = servers.get(start)
    if fault == "end":
        server.kill()
    else:
        server.send("Traceback (most recent call last):")
        server.expect_err("Traceback")
    with pytest.raises(AssertionError, match="server.py"):
        servers.check()
    assert not server.running and servers.get(start).running
    servers.check()
