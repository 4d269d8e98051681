"""A run of `labs simulate --watch`, as its page sees it."""

import contextlib
import re
import sys

from labtools.catalog import ROOT
from tests.support.watch_page import Served

DELIVER_ALL = ("deliver all",)
INDEXES = r"▲ next (\d+) ● match (\d+)"
# Figure 8 for the plain solution. It ends with the heartbeats of server 2, if that has won term 4.
FIGURE_8 = [
    *(("time out", 0), DELIVER_ALL, ("write", 0, "x", "1")),
    *(("time out", 2), DELIVER_ALL, ("write", 2, "x", "2"), ("isolate", 2)),
    *(("time out", 0), DELIVER_ALL) * 2,
    ("heal",),
    *(("time out", 2), DELIVER_ALL) * 3,
]


def renamed(folder):
    """Give the starter's variables other names."""
    for path in folder.glob("*.py"):
        text = path.read_text().replace("current_term", "epoch").replace("self.log", "self.journal")
        path.write_text(text)
    return folder


def function_in(source):
    """Return the one test in a file that "Save as test" has written."""
    names = {}
    exec(source, names)
    [test] = [member for name, member in names.items() if name.startswith("test_")]
    return test


class Stepped(Served):
    def perform(self, actions):
        for name, *arguments in actions:
            getattr(self, name.replace(" ", "_"))(*arguments)

    def press(self, button, number):
        self.do("press", button=button, lane=f"server {number}")

    def time_out(self, number):
        self.press("time out", number)

    def deliver_all(self):
        self.do("deliver_all")

    def elect(self, number):
        self.time_out(number)
        self.deliver_all()

    def isolate(self, number):
        self.do("cut", one=f"server {number}")

    def heal(self):
        self.do("heal")

    def call(self, number, method, **fields):
        """Send a request; return what the page shows of its reply."""
        self.do("send", lane=f"server {number}", method=method, fields=fields)
        return self.do("view")["reply"]

    def write(self, number, key, value):
        return self.call(number, "SetVal", key=key, value=value)

    def html(self, part):
        return self.do("view")["parts"][part]

    def messages(self):
        """Return the numbers of the messages in flight."""
        return re.findall(r'"deliver" data-message="(\d+)"', self.html("flights"))

    def roles(self):
        """Return each server's role and term, as in "leader 2"."""
        return re.findall(r"(?:follower|candidate|leader) \d+|ended", self.text("state"))

    def snapshot(self):
        """Return all that the page shows."""
        view = self.do("view")
        return view["parts"], view["rows"], view["reply"], view["index"]


@contextlib.contextmanager
def stepping(spawn):
    """Yield a function that starts a run; all runs end with Ctrl-C."""
    scripts = []

    def step(*arguments):
        words = "-m", "labtools", "simulate", "--watch", "--port", 0, *arguments
        script = spawn(sys.executable, *words, interpreter=(), cwd=ROOT)
        scripts.append(script)
        return Stepped(script)

    try:
        yield step
    finally:
        for script in scripts:
            script.interrupt()
            script.wait()
