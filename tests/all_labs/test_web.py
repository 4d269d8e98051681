"""The server of the live pages: what it answers, what it bounds, how it sends events."""

import contextlib
import http.client
import json
import socket

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests.support.harness import load
from tests.support.live_page import serving

web = load(ROOT / "lab06_raft/page/web_server.py")
FILES = {"watch.html": "<p>a page</p>", "watch.css": "p {}", "watch.js": "go();"}


def echo(arguments):
    if "wrong" in arguments:
        raise ValueError("<b>wrong</b>")
    return arguments


@pytest.fixture
def server(tmp_path, monkeypatch):
    monkeypatch.setattr(web, "MAX_CONNECTIONS", 4)
    (tmp_path / "secret.js").write_text("secret")
    (tmp_path / "page/folder.js").mkdir(parents=True)
    for name, text in {**FILES, "notes.txt": "secret", "watch.js~": "secret"}.items():
        (tmp_path / "page" / name).write_text(text)
    server = web.Server(0, tmp_path / "page", web.Feed(keep=3), {"echo": echo})
    with serving(server):
        yield server


def ask(server, method, path, body=None, **headers):
    """Return (status, body, headers) of one request; its Host is right if none is given."""
    link = http.client.HTTPConnection("127.0.0.1", server.port, timeout=10)
    with contextlib.closing(link):
        link.request(method, path, body, headers)
        answer = link.getresponse()
        return answer.status, answer.read(), answer.headers


@contextlib.contextmanager
def reading(server):
    """Yield what reads one event after another, as a page does."""
    with socket.create_connection(("127.0.0.1", server.port), 10) as link:
        link.sendall(b"GET /events HTTP/1.1\r\nHost: 127.0.0.1:%d\r\n\r\n" % server.port)
        with link.makefile("rb") as lines:
            yield lambda: next(line[6:] for line in lines if line.startswith(b"data: "))


# --- Which requests are answered ---


FOREIGN = [
    {"Host": "evil.example"},
    {"Host": "127.0.0.1.evil.example"},
    {"Host": "localhost.evil.example:1", "Origin": "http://localhost.evil.example:1"},
    {"Host": ""},
    {"Origin": "http://evil.example"},
    {"Origin": "null"},
    {"Origin": "http://127.0.0.1:1"},
    {"Origin": "http://localhost"},
]


PAGE, *OTHERS = ("GET", "/"), ("GET", "/watch.js"), ("GET", "/events"), ("POST", "/do/echo", "{}")


@pytest.mark.slow
@pytest.mark.parametrize(
    "request_line, headers",
    [*((PAGE, headers) for headers in FOREIGN), *((other, FOREIGN[4]) for other in OTHERS)],
    ids=str,
)
def test_a_foreign_host_or_origin_is_refused(server, request_line, headers):
    status, body, _ = ask(server, *request_line, **headers)
    assert status == 403 and b"a page" not in body and b"go()" not in body
    name, value = next(iter(headers.items()))
    assert f"Refused: the {name} {value!r}" in body.decode()


@pytest.mark.slow
@pytest.mark.parametrize("host", ["localhost:9006", "127.0.0.1", "[::1]:9006", "raft.localhost:81"])
def test_a_page_may_do_things_through_a_tunnel_from_another_port(server, host):
    assert ask(server, "GET", "/", Host=host)[0] == 200
    assert ask(server, "POST", "/do/echo", "{}", Host=host, Origin=f"http://{host}")[0] == 200


@pytest.mark.slow
def test_two_hosts_or_a_foreign_origin_beside_its_own_are_refused(server):
    own = f"127.0.0.1:{server.port}"
    for more in (f"Host: {own}", f"Origin: http://{own}\r\nOrigin: http://evil.example"):
        with socket.create_connection(("127.0.0.1", server.port), 10) as link:
            link.sendall(f"GET / HTTP/1.1\r\nHost: {own}\r\n{more}\r\n\r\n".encode())
            assert b" 403 " in link.makefile("rb").readline()


def test_only_port_80_may_be_left_out():
    assert web.own_hosts(81) == ["127.0.0.1:81", "localhost:81"]
    assert web.own_hosts(80)[2:] == ["127.0.0.1", "localhost"]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["127.0.0.1", "localhost"])
def test_its_own_page_may_do_things_under_both_names(server, name):
    own = {"Host": f"{name}:{server.port}", "Origin": f"http://{name}:{server.port}"}
    assert ask(server, "GET", "/", **own)[0] == 200
    assert ask(server, "POST", "/do/echo", '{"a": "<b>"}', **own)[:2] == (200, b'{"a": "<b>"}')


@pytest.mark.slow
@pytest.mark.parametrize(
    "path, name, kind",
    [
        ("/", "watch.html", "text/html"),
        ("/watch.css", "watch.css", "text/css"),
        ("/watch.js", "watch.js", "text/javascript"),
    ],
)
def test_the_files_of_the_page_come_with_their_type_and_a_strict_policy(server, path, name, kind):
    status, body, headers = ask(server, "GET", path)
    assert (status, body.decode()) == (200, FILES[name])
    assert headers["Content-Type"] == f"{kind}; charset=utf-8"
    assert headers["X-Content-Type-Options"] == "nosniff"
    policy = set(headers["Content-Security-Policy"].split("; "))
    assert {"default-src 'none'", "script-src 'self'", "style-src 'self'"} <= policy
    assert {"frame-ancestors 'none'", "base-uri 'none'", "form-action 'none'"} <= policy
    assert "unsafe" not in headers["Content-Security-Policy"]


@pytest.mark.slow
@pytest.mark.parametrize(
    "path",
    [
        *("/notes.txt", "/watch.js~", "/folder.js", "/secret.js", "/../secret.js"),
        *("/%2e%2e/secret.js", "//secret.js", "/page/watch.js", "watch.js", "/watch.js?", ""),
    ],
)
def test_no_other_file_is_served(server, path):
    status, body, _ = ask(server, "GET", path or "*")
    assert status == 404 and b"secret" not in body


@pytest.mark.slow
def test_it_listens_on_loopback_alone(server):
    assert server.socket.getsockname()[0] == "127.0.0.1"


# --- Actions ---


@pytest.mark.slow
@pytest.mark.parametrize(
    "path, body, status",
    [
        ("/do/echo", "{", 400),
        ("/do/echo", "[]", 400),
        ("/do/echo", "[" * 60_000, 400),
        ("/do/echo", b"\xff", 400),
        ("/do/other", "{}", 404),
        ("echo", "{}", 404),
        ("/do/echo", '{"a": "%s"}' % ("x" * 65_000), 200),
        ("/do/echo", '{"a": "%s"}' % ("x" * 65_536), 413),
    ],
    ids=lambda value: str(value)[:20],
)
def test_an_action_gets_an_object_of_bounded_size(server, path, body, status):
    assert ask(server, "POST", path, body)[0] == status


@pytest.mark.slow
@pytest.mark.parametrize(
    "length, status", [("", 411), ("-1", 411), ("1e3", 411), ("9" * 5000, 413)]
)
def test_a_length_that_is_none_or_too_large_is_refused_before_the_body(server, length, status):
    with socket.create_connection(("127.0.0.1", server.port), 10) as link:
        link.sendall(
            b"POST /do/echo HTTP/1.1\r\nHost: 127.0.0.1:%d\r\nContent-Length: %s\r\n\r\n"
            % (server.port, length.encode())
        )
        link.shutdown(socket.SHUT_WR)
        assert b" %d " % status in link.makefile("rb").readline()


@pytest.mark.slow
def test_the_reason_of_a_refused_action_is_json(server):
    status, body, headers = ask(server, "POST", "/do/echo", '{"wrong": 1}')
    assert (status, json.loads(body)) == (400, {"error": "<b>wrong</b>"})
    assert headers["Content-Type"] == "application/json"
    assert headers["X-Content-Type-Options"] == "nosniff"


# --- Events ---


@pytest.mark.slow
def test_a_new_page_gets_the_latest_events_and_then_all_that_follow(server):
    for number in range(5):
        server.feed.publish({"n": number})
    with reading(server) as first, reading(server) as second:
        assert [json.loads(first())["n"] for _ in range(3)] == [2, 3, 4]
        assert [json.loads(second())["n"] for _ in range(3)] == [2, 3, 4]
        server.feed.publish({"n": "a\nb"})
        assert json.loads(first()) == json.loads(second()) == {"n": "a\nb"}


@pytest.mark.slow
def test_without_events_a_page_hears_that_the_server_is_alive(server):
    with reading(server) as event:
        assert event() == b"1\n"


def test_a_reader_that_is_slow_misses_what_is_no_longer_kept():
    feed = web.Feed(keep=2)
    for number in range(5):
        feed.publish({"n": number})
    assert feed.read(1, 0) == (5, b'data: {"n":3}\n\ndata: {"n":4}\n\n')
    assert feed.read(5, 0) == (5, b"")


@pytest.mark.slow
def test_more_connections_than_allowed_are_closed_until_others_end(server):
    with contextlib.ExitStack() as pages:
        events = [pages.enter_context(reading(server)) for _ in range(4)]
        server.feed.publish({"n": 1})
        assert [event() for event in events] == [b'{"n":1}\n'] * 4
        with socket.create_connection(("127.0.0.1", server.port), 10) as link:
            assert link.recv(1) == b""
    wait_until(lambda: answers(server), "a place for one more")


def answers(server) -> bool:
    with contextlib.suppress(OSError, http.client.HTTPException):
        return ask(server, "GET", "/")[0] == 200
    return False
