# Shared, so that each lab runs alone: edit lab05_chord/page/web_server.py, then run `make copies`.
"""The web server of a live page; it needs the standard library only.

    GET  /           watch.html, from the page's folder
    GET  /NAME       a style or script of the page, from the same folder
    GET  /events     what happens, as server-sent events: each page gets the same ones
    POST /do/NAME    an action: a JSON object comes in, a JSON object goes out

It listens on 127.0.0.1 alone. A page of another site in the same browser must neither read nor do
anything here, so Host must be a loopback name, and Origin, where there is one, must equal it. Any
port will do, since a tunnel may change it. The browser is told to take scripts and styles from this
server alone, which has no others than those of the folder.
"""

import http
import http.server
import json
import re
import socketserver
import sys
import threading
from collections import deque
from collections.abc import Callable
from pathlib import Path
from typing import Any

HOST = "127.0.0.1"
LOOPBACK = re.compile(r"(127(\.[0-9]{1,3}){3}|\[::1\]|([a-z0-9-]+\.)*localhost)(:[0-9]+)?", re.I)
MAX_CONNECTIONS = 100  # a page has one, and one more for each action
MAX_BODY = 64 * 1024  # bytes
MAX_DROPPED = 1024 * 1024  # bytes of a larger body that are read all the same: see _refuse_body
IO_TIMEOUT = 10.0  # s for one read or write
ALIVE_INTERVAL = 1.0  # s without an event, then an empty one shows that this server still runs

TYPES = {".html": "text/html", ".css": "text/css", ".js": "text/javascript"}
HEADERS = {
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; "
    "img-src data:; connect-src 'self'; base-uri 'none'; form-action 'none'; "
    "frame-ancestors 'none'",
    "Cross-Origin-Resource-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cache-Control": "no-store",
}

Action = Callable[[dict], dict]


class Feed:
    """The latest events, for any number of readers.

    Each reader has only a number: how many events there were when it read last. One that is slow
    misses events, and costs nothing.

    Args:
        keep: how many events a new reader gets at once: 1 if each holds the whole state.
    """

    def __init__(self, keep: int):
        self._events: deque[bytes] = deque(maxlen=keep)
        self._count = 0
        self._changed = threading.Condition()

    def publish(self, event: dict) -> None:
        """Send an event to all readers, as JSON."""
        data = b"data: %s\n\n" % json.dumps(event, separators=(",", ":")).encode()
        with self._changed:
            self._events.append(data)
            self._count += 1
            self._changed.notify_all()

    def read(self, seen: int, timeout: float) -> tuple[int, bytes]:
        """Return the number of events so far, and those after the first `seen`.

        Wait for one if there is none; after `timeout` seconds there are none.
        """
        with self._changed:
            self._changed.wait_for(lambda: self._count > seen, timeout)
            missed = min(self._count - seen, len(self._events))
            first = len(self._events) - missed
            return self._count, b"".join(list(self._events)[first:])


def own_hosts(port: int) -> list[str]:
    """Return what a request without a tunnel has as its Host; browsers leave port 80 out."""
    names = [HOST, "localhost"]
    hosts = [f"{name}:{port}" for name in names]
    if port == 80:
        hosts += names
    return hosts


class Server(socketserver.ThreadingTCPServer):
    """Serves one page, its events and its actions.

    Args:
        port: of 127.0.0.1; 0 for any. page: the folder of its files. feed: the events.
        actions: by name. An action gets the JSON object that was sent, and returns one; if it
            raises ValueError, the text is the answer, as {"error": text} with the status 400.

    Raises:
        OSError: the port cannot be had.
    """

    # Of connections that have ended. On Windows it would let a second server take the port.
    allow_reuse_address = sys.platform != "win32"
    daemon_threads = True
    request_queue_size = MAX_CONNECTIONS

    def __init__(self, port: int, page: Path, feed: Feed, actions: dict[str, Action]):
        super().__init__((HOST, port), Handler)
        self.port = self.server_address[1]
        # All are read now, so no path in a request can reach another file.
        self.files: dict[str, tuple[str, bytes]] = {}
        for file in page.iterdir():
            if file.suffix in TYPES and file.is_file():
                path = "/" if file.name == "watch.html" else f"/{file.name}"
                self.files[path] = file.suffix, file.read_bytes()
        self.feed = feed
        self.headers = dict(HEADERS)  # of every answer
        self.actions = {f"/do/{name}": action for name, action in actions.items()}
        self.hosts = own_hosts(self.port)
        self._free = threading.BoundedSemaphore(MAX_CONNECTIONS)

    def process_request(self, request: Any, client_address: Any) -> None:
        if self._free.acquire(blocking=False):
            super().process_request(request, client_address)
        else:
            self.shutdown_request(request)

    def process_request_thread(self, request: Any, client_address: Any) -> None:
        try:
            super().process_request_thread(request, client_address)
        finally:
            self._free.release()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Say nothing if the other side has gone."""
        if not isinstance(sys.exc_info()[1], OSError):
            super().handle_error(request, client_address)


class Handler(http.server.BaseHTTPRequestHandler):
    """One request, on a connection of its own."""

    server: Server
    timeout = IO_TIMEOUT
    server_version = "watch"
    sys_version = ""

    def do_GET(self) -> None:
        if reason := self._why_foreign():
            self._answer(403, "text/plain; charset=utf-8", f"{reason}\n".encode())
        elif self.path == "/events":
            self._send_events()
        elif self.path in self.server.files:
            suffix, content = self.server.files[self.path]
            self._answer(200, f"{TYPES[suffix]}; charset=utf-8", content)
        else:
            self.send_error(404)

    def do_POST(self) -> None:
        action = self.server.actions.get(self.path)
        length = self.headers.get("Content-Length", "")
        if reason := self._why_foreign():
            self._refuse_body(403, reason)
        elif not action:
            self._refuse_body(404)
        elif not (length.isascii() and length.isdigit()):
            self._refuse_body(411)
        elif len(length) > len(str(MAX_BODY)) or int(length) > MAX_BODY:
            self._refuse_body(413)
        else:
            body = self.rfile.read(int(length))
            status, answer = self._act(action, body)
            self._answer(status, "application/json", json.dumps(answer).encode())

    def _why_foreign(self) -> str:
        """Return why the request may come from another site, or "" if it cannot."""
        host = ", ".join(self.headers.get_all("Host", []))
        origin = ", ".join(self.headers.get_all("Origin", []))
        if not LOOPBACK.fullmatch(host):
            return (
                f"Refused: the Host {host!r} is not a loopback name. Open "
                f"http://{self.server.hosts[0]}, or a tunnel to it from any port of localhost."
            )
        if "Origin" in self.headers and origin not in (f"http://{host}", f"https://{host}"):
            return f"Refused: the Origin {origin!r} is another site than the Host {host!r}."
        return ""

    def _act(self, action: Action, body: bytes) -> tuple[int, dict]:
        """Return the status and the answer of an action."""
        try:
            arguments = json.loads(body)
            if not isinstance(arguments, dict):
                raise ValueError("a JSON object is expected")
            return 200, action(arguments)
        except (ValueError, RecursionError) as error:
            return 400, {"error": str(error)}

    def _send_events(self) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.end_headers()
        seen = 0
        while True:
            seen, events = self.server.feed.read(seen, ALIVE_INTERVAL)
            self.wfile.write(events or b"event: alive\ndata: 1\n\n")

    def _answer(self, status: int, kind: str, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def _refuse_body(self, status: int, reason: str = "") -> None:
        """Refuse a request; read its body, or the answer might be lost with the connection."""
        answer = {"error": reason or http.HTTPStatus(status).phrase}
        self._answer(status, "application/json", json.dumps(answer).encode())
        self.wfile.flush()
        length = self.headers.get("Content-Length", "")
        if length.isascii() and length.isdigit():
            self.rfile.read(min(int(length[:9]), MAX_DROPPED))

    def end_headers(self) -> None:
        for name, value in self.server.headers.items():
            self.send_header(name, value)
        super().end_headers()

    def log_message(self, format: str, *args: Any) -> None:
        """Say nothing of each request."""
