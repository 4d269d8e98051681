"""Do what a chapter of the tutorial tells its reader, and compare what happens with what it shows.

    a block `console`   commands after `$`, each with its output; `...` stands for any text
    a block `diff`      an edit of the file that the text has named last, as in `try1/server.py`
    a block `python`    the content of that file
    a table "do"        clicks on the page that the last command serves: see clicks.py
    "*Save as test*"    the reader pastes the page's test into the file that the text names next

The chapters never need two servers at once, so a command that keeps running ends the one before.
"""

import os
import re
import shlex
import socket
import subprocess
import sys

from labtools.catalog import LABS, ROOT
from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.support.edits import change_once, copy_to_edit, sides_of
from tests.support.watch_page import Served
from tests.tutorial.clicks import TutorialPage

PARTS = re.compile(
    r"^```(?P<language>\w+)\n(?P<block>(?s:.*?))^```$"
    r"|^\| do \|.*\n\|---.*\n(?P<rows>(?:\|.*\n)+)"
    r"|^!\[.*\]\((?P<picture>.*)\)$"
    r"|\*Save as test\*[^`]*`(?P<saved_test>\S+\.py)`"
    r"|`(?P<file>try\w+/\w+\.py)`",
    re.MULTILINE,
)
PROGRAMS = {
    "labs": [sys.executable, "-m", "labtools"],
    "pytest": [sys.executable, "-m", "pytest"],
    "python": [sys.executable],
    "python3": [sys.executable],
}
RING_PORTS = 7  # the registry's, and those of six nodes


def as_in_a_clone(folder):
    """Give an empty folder what the chapters use of a clone; return the variables for commands."""
    for lab in LABS:
        for plain in (ROOT / lab).glob("plain*"):
            copy_to_edit(plain, folder / lab / plain.name)
    return {"PYTHONPATH": str(ROOT)}


def shows(output, shown):
    """Tell whether some output is what a chapter shows of it, apart from its line breaks."""
    pieces = [re.escape(" ".join(piece.split())) for piece in shown.split("...")]
    return re.fullmatch(".*".join(pieces), " ".join(output.split()))


class Reader:
    def __init__(self, folder, spawn, browser=None, variables=None):
        self.folder = folder
        self.page = None
        self._spawn = spawn
        self._browser = browser
        self._variables = variables or {}
        self._server = None
        self._server_folder = folder  # of the terminal in which servers run

    def follow(self, chapter, at_picture=lambda name: None):
        """Go through a chapter. `at_picture` is called where it shows a picture."""
        file = None
        text = with_free_ports(chapter.read_text("utf-8"))
        try:
            for part in PARTS.finditer(text):
                if part["file"]:
                    file = self.folder / part["file"]
                elif part["language"] == "console":
                    self._type(part["block"])
                elif part["language"] == "diff":
                    edit(file, part["block"])
                elif part["language"] == "python":
                    file.write_text(part["block"], "utf-8")
                elif part["rows"]:
                    self.page.follow(part["rows"])
                elif part["saved_test"]:
                    (self.folder / part["saved_test"]).write_text(self.page.saved_test(), "utf-8")
                else:
                    assert part["picture"], f"an unknown kind of block: {part[0]}"
                    at_picture(part["picture"])
        finally:
            self._stop_server()

    def _type(self, block):
        for command, shown in re.findall(r"(?m)^\$ (.*)\n((?:(?!\$ ).*\n)*)", block):
            program, *arguments = shlex.split(command)
            words = [*PROGRAMS.get(program, [program]), *arguments]
            if program == "cd":
                self._server_folder = self.folder / arguments[0]
            elif "server.py" in arguments or "--watch" in arguments:
                self._serve(words, shown)
            else:
                self._run(words, shown)

    def _run(self, words, shown):
        environment = os.environ | self._variables
        done = subprocess.run(
            words, cwd=self.folder, env=environment, capture_output=True, text=True, timeout=600
        )
        told = f"{shlex.join(words)} has printed:\n{done.stdout}{done.stderr}\ninstead of:\n{shown}"
        assert shows(done.stdout, shown), told
        assert bool(done.returncode) == ("FAIL" in shown), told

    def _serve(self, words, shown):
        self._stop_server()
        server = self._spawn(*words, interpreter=(), cwd=self._server_folder, env=self._variables)
        self._server = server
        if "--watch" in words:
            self.page = TutorialPage(self._browser, Served(server))
        wait_until(lambda: shows(server.out, shown), shown)

    def _stop_server(self):
        if self._server:
            self._server.interrupt()
            self._server.wait()
            self._server = None


def with_free_ports(text):
    text = text.replace("12300", str(free_port(socket.SOCK_DGRAM)))
    return re.sub(r"--port \d+", lambda _: f"--port {free_port(count=RING_PORTS)}", text)


def edit(file, diff):
    old, new = sides_of(diff)
    change_once(file, f"\n{old}", f"\n{new}")
