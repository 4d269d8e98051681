"""A run of `labs ring --watch` or `labs cluster --watch`, as its page sees it."""

import contextlib
import re
import sys

from labtools.catalog import ROOT, plain_folder
from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.support.edits import copy_to_edit
from tests.support.watch_page import Served

VOTES_TWICE = "server.py", "self.voted_for in (None, request.candidate_id)", "True"
# With the lab's own election timeouts, a busy machine ends each term before a write is committed.
KEEPS_ITS_LEADER = "election.py", "0.15, 0.3", "1, 2"
PASSES_THE_ID = (
    "Node.py",
    "before[-1] if before else fingers[0]",
    "fingers[min(len(before), len(fingers) - 1)]",
)


def plain(folder, lab, *edits):
    """Return a copy of a plain solution with these edits: file, old text, new text."""
    copy = copy_to_edit(plain_folder(lab.removeprefix("lab")), folder / lab)
    for name, old, new in edits:
        text = (copy / name).read_text("utf-8")
        assert text.count(old) == 1, old
        (copy / name).write_text(text.replace(old, new), "utf-8")
    return copy


class Watched(Served):
    def __init__(self, spawn, script, folder, port):
        super().__init__(script)
        self._spawn = spawn
        self.folder = folder
        self.port = port

    def leader(self, above=0):
        """Return lane and term of the latest leader that sends heartbeats, above this term."""

        def found():
            leaders = re.findall(r"(server \d) leader term (\d+) sends", self.text("state"))
            term, lane = max(((int(term), lane) for lane, term in leaders), default=(0, ""))
            return (lane, term) if term > above else None

        return wait_until(found, f"a leader after term {above}")

    def send(self, lane, method, **fields):
        """Make a call as the page's form does; return the reply."""
        return self.do("send", lane=lane, method=method, fields=fields)["reply"]

    def write(self, key, value, above=0, **fields):
        """Set a value at a leader of a term above this."""
        fields |= {"key": key, "value": value}
        wait_until(lambda: "True" in self.send(self.leader(above)[0], "SetVal", **fields))

    def client(self, number):
        """Return the lab's client, connected to the usual port of a program."""
        is_ring = (self.folder / "Client.py").exists() and (self.folder / "chord.proto").exists()
        script = self.folder / ("Client.py" if is_ring else "client.py")
        client = self._spawn(script, env={"PYTHONUNBUFFERED": "1"})
        client.send(f"connect 127.0.0.1{':' if is_ring else ' '}{self.port + number}")
        return client


@contextlib.contextmanager
def watching(spawn):
    """Yield a function that starts a run; all runs end with Ctrl-C."""
    scripts = []

    def watch(what, folder, count=3, cwd=ROOT, entry=("-m", "labtools")):
        port = free_port(count=count + 3)
        command = [what, folder] if folder else [what]
        words = *command, "--watch", "-n", count, "--port", port
        script = spawn(sys.executable, *entry, *words, interpreter=(), cwd=cwd)
        scripts.append(script)
        full = ROOT / ("lab05_chord" if what == "ring" else "lab06_raft")
        return Watched(spawn, script, folder or full, port)

    try:
        yield watch
    finally:
        for script in scripts:
            script.interrupt()
            script.wait()
