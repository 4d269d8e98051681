"""A live page's server, as its pages see it: events and actions."""

import contextlib
import http.client
import json
import threading
import time
import urllib.request
from collections.abc import Iterator

HOSTILE = "<img src=x onerror=alert(1)>"  # must stay text on every page


def ring_event() -> dict:
    """Return an event for lab 5's page: a ring of one node."""
    node = {"id": 16, "address": "host:1", "state": "in sync", "epoch": 1, "fingers": []}
    node |= {"silent": 0.0, "lease": 1.0, "own": 0, "held": 0}
    event = {"number": 1, "time": 0.5, "text": HOSTILE, "kind": ""}
    registry = {"address": "host:0", "state": "up"}
    ring = {"run": "7", "registry": registry, "epoch": 1, "m": 5, "nodes": [node]}
    return ring | {"events": [event], "now": 0.5}


def cluster_event(now: float, role: str = "leader") -> dict:
    """Return an event for lab 6's page: a cluster of one server."""
    server = {"id": 0, "address": "host:1", "status": "", "role": role, "term": 1, "time": now}
    server |= {"first_index": 1, "last_index": 1, "commit_index": 1, "suspended": False}
    note = {"time": now, "text": HOSTILE}
    event = {"now": now, "servers": [server], "notes": [note]}
    return event | {"marks": [], "messages": [], "left_out": 0}


@contextlib.contextmanager
def serving(server) -> Iterator:
    """Yield a Server of web_server.py that answers, in a thread of the test's process."""
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
    thread.start()
    try:
        yield server
    finally:
        server.shutdown()
        thread.join()
        server.server_close()


class Events:
    """One page's stream of events; a read takes at most `timeout` seconds."""

    def __init__(self, port: int, timeout: float = 20):
        self._stream = urllib.request.urlopen(f"http://127.0.0.1:{port}/events", timeout=timeout)

    def close(self) -> None:
        self._stream.close()

    def __iter__(self):
        for line in self._stream:
            if line.startswith(b"data: {"):
                yield json.loads(line[6:])

    def until(self, fact, timeout=20.0):
        """Return the first event for which a fact holds."""
        deadline = time.monotonic() + timeout
        for event in self:
            if fact(event):
                return event
            assert time.monotonic() < deadline, event
        raise AssertionError("the stream has ended")


def do(port: int, action: str, arguments: dict, **headers) -> tuple[int, dict | bytes]:
    """Return the status and the answer of an action."""
    link = http.client.HTTPConnection("127.0.0.1", port, timeout=20)
    with contextlib.closing(link):
        link.request("POST", f"/do/{action}", json.dumps(arguments), headers)
        response = link.getresponse()
        answer = response.read()
        is_json = response.headers["Content-Type"] == "application/json"
        return response.status, json.loads(answer) if is_json else answer
