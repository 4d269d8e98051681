"""Guess how a student's programs are started, if they take other arguments than the task's.

The gate tries the common forms of each command line and notes the first that works. All checks use
that one, so a wrong command line costs only the check that is about it. A port that is fixed in the
source is replaced in a copy.
"""

import contextlib
import re
import socket
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from labtools.author import (
    HOST,
    Failed,
    Program,
    Scene,
    failure,
    listening_ports,
    require,
    sources,
    wait,
)
from labtools.common.named_options import named_form, options_in
from labtools.common.parsing import MAX_PARSED

# A client that ignores its host argument does not reach this address. Only Linux always has it.
OTHER_HOST = "127.0.0.2" if sys.platform == "linux" else HOST
SEARCH_TIME = 30.0  # s for the forms of one program, so that the gate has time for the others
SERVER_FORMS = "{0}", "{host}:{0}", "{host} {0}", ""
CLIENT_FORMS = "{host}:{0}", "{host} {0}", "{0}", "{0} {host}", ""
# PORT = 5555, (HOST, 5555), "localhost:5555"
FIXED_PORT = re.compile(
    rb"""(?:(?:port|puts?)\w*\s*=\s*["']?|(?:["']|host|ip|addr)\w*,\s*|[\w*\]}]:)(\d{4,5})\b""",
    re.I,
)
COMMENT_OR_STRING = re.compile(
    rb"#.*"
    rb"""|(?s:"{3}.*?"{3}|'{3}.*?'{3})"""
    rb"""|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'"""
)


@dataclass
class CommandLines:
    """What the gate has found out about starting the programs, by role."""

    forms: dict[str, str] = field(default_factory=dict)
    fixed: dict[str, list[int]] = field(default_factory=dict)  # ports that stand in the source
    working: set[str] = field(default_factory=set)  # those that have passed their trial


@dataclass(frozen=True)
class Role:
    """A program of a lab.

    Args:
        forms: its arguments, the task's first. {0}, {1} ... stand for ports.
        ports: those of the task's example.
        options: for a script with named options, the values for those whose names match a pattern.
        words: for its ports in the lab's command line, which a variation may have changed.
    """

    name: str
    forms: Sequence[str]
    ports: Sequence[int]
    options: dict[str, list[str]] | None = field(default=None, compare=False)
    words: Sequence[str] | None = field(default=None, compare=False)

    def start(
        self,
        scene: Scene,
        *ports: int,
        host: str = HOST,
        numbers: dict[int, int] | None = None,
        lane: str = "",
        folder: Path | None = None,
        **values: object,
    ) -> Program:
        """Start it as the gate has learned; `numbers` are replaced in a copy of its source."""
        known = scene.known(CommandLines)
        form = known.forms.get(self.name, self.forms[0])
        fixed = known.fixed.get(self.name, [])
        changes = dict(zip(fixed, ports, strict=False)) | (numbers or {})
        folder = folder or changed_copy(scene, changes)
        if form == self.forms[0] and self.words is not None and self.name in scene.command_lines:
            named = {name.upper(): value for name, value in values.items()}
            named |= dict(zip(self.words, ports, strict=True), HOST=host)
            return scene.run(self.name, lane=lane, folder=folder, **named)
        arguments = [word.format(*ports, host=host, **values) for word in form.split()]
        return scene.start(self.name, *arguments, lane=lane, folder=folder)

    def listen(
        self,
        scene: Scene,
        *ports: int,
        kind: socket.SocketKind = socket.SOCK_STREAM,
        lane: str = "",
    ) -> Program:
        """Start it, and wait until it listens. Of several ports, it may bind some only later."""
        server = self.start(scene, *ports, lane=lane)
        protocol = "TCP" if kind == socket.SOCK_STREAM else "UDP"
        if not wait(lambda: listening_ports(kind) & {*ports}, server, idle=3, busy=15):
            numbers = ", ".join(map(str, ports))
            expected = f"{server.title} listens on {protocol} port {numbers}"
            seen = f"it listens on {sorted(server.ports(kind)) or 'no port'}"
            raise failure(expected, seen, server)
        if len(ports) > 1:
            wait(lambda: listening_ports(kind) >= {*ports}, server, idle=1, busy=2)
        return server

    def learn(self, scene: Scene, trial: Callable[[Scene], object]) -> Failed | None:
        """Note the first form with which `trial` passes.

        If none works, return the failure with the task's own form.
        """
        fixed = self._fixed_ports(scene)
        again = self.forms[:1] if fixed else []
        others = [*again, *self.named_options(scene), *self.forms[1:]]
        candidates: list[tuple[str, list[int]]] = [(self.forms[0], [])]
        candidates += [(other, fixed) for other in others]
        failures = []
        deadline = time.monotonic() + SEARCH_TIME
        known = scene.known(CommandLines)
        for form, replaced in candidates:
            known.forms[self.name] = form
            known.fixed[self.name] = replaced
            failed = attempt(scene, trial)
            if not failed:
                known.working.add(self.name)
                return None
            failures.append(failed)
            if failed.certain or failed.notes.has_connected or time.monotonic() > deadline:
                break
        known.forms[self.name] = self.forms[0]
        known.fixed[self.name] = fixed
        return failures[0]

    def works(self, scene: Scene) -> bool:
        """Tell whether it has passed its trial in the gate."""
        return self.name in scene.known(CommandLines).working

    def named_options(self, scene: Scene) -> list[str]:
        """Return the forms with the options that its script declares for argparse, if any."""
        options = declared_options(scene, self.name)
        has_port = any("port" in option for option in options)
        values = self.options or {
            "file|path|name": [word for word in ("{path}", "{name}") if word in self.forms[0]],
            "port|put": [f"{{{k}}}" for k in range(len(self.ports))],
            "host|ip|addr|server": ["{host}" if has_port else "{host}:{0}"],
        }
        form = named_form(options, values)
        # One side's input is the other's output, so an option such as --input may mean either port.
        swapped = re.sub(r"\{0\}(.*)\{1\}", r"{1}\1{0}", form)
        return list(dict.fromkeys([form, swapped])) if form else []

    def _fixed_ports(self, scene: Scene) -> list[int]:
        """Return the numbers that look like its ports, in its script or else in the others."""
        if not self.ports:
            return []
        script = scene.folder / scene.scripts.get(self.name, "")
        for path in sorted(sources(scene.folder), key=lambda path: path != script):
            if path != script and path.stat().st_size > MAX_PARSED:  # a table of data
                continue
            code = without_prose(path.read_bytes())
            found = list(dict.fromkeys(map(int, FIXED_PORT.findall(code))))
            if all(re.search(rb"\b%d\b" % port, code) for port in self.ports):
                return list(self.ports)
            if len(found) >= len(self.ports):
                return found[: len(self.ports)]
        return []


def without_prose(code: bytes) -> bytes:
    """Return a source without comments, docstrings, and strings of several words.

    A string of one word stays, since it may be an address such as "localhost:5555".
    """

    def if_one_word(match: re.Match[bytes]) -> bytes:
        text = match[0]
        is_prose = text.startswith((b"#", b'"""', b"'''")) or len(text.split()) > 1
        return b"" if is_prose else text

    return COMMENT_OR_STRING.sub(if_one_word, code)


def declared_options(scene: Scene, role: str) -> list[str]:
    """Return the long options that a program's script declares for argparse."""
    script = scene.folder / scene.scripts.get(role, "")
    return options_in(script) if script in sources(scene.folder) else []


def attempt(scene: Scene, trial: Callable[[Scene], object]) -> Failed | None:
    """Run a trial, and stop the programs that it has started; return its failure, if any."""
    before = len(scene.programs)
    try:
        trial(scene)
    except Failed as failed:
        scene._on_row_failure(failed)
        return failed
    finally:
        for program in scene.programs[before:]:
            program.stop()
    return None


def forget(scene: Scene) -> None:
    """End all programs, so that the report of the next ones shows nothing of them."""
    scene.stop_programs()
    scene.tried.clear()
    scene.trace.clear()


@contextlib.contextmanager
def unless_failed_before(scene: Scene, *kind: object) -> Iterator[None]:
    """Run a set-up. If one of its kind has failed in this batch, raise that failure at once."""
    dead = scene.known(dict[object, tuple[Failed, list[str]]])
    if kind in dead:
        failed, steps = dead[kind]
        scene.tried[:] = steps
        raise failed
    try:
        yield
    except Failed as failed:
        failed.seen = scene.with_exceptions(failed.seen)  # Its programs will be gone by then.
        dead[kind] = failed, list(scene.tried)
        raise


def note_broken(scene: Scene, roles: Iterable[Role]) -> None:
    """Note the programs that never worked in the gate. If one ends, a check is not retried."""
    scene.broken[:] = [role.name for role in roles if not role.works(scene)]


def check_command_lines(scene: Scene, trials: dict[Role, Callable[[Scene], object]]) -> None:
    """Run each program with the task's command line, unless it works with none at all.

    Such a program loses the points of its own checks, so here it is excused.
    """
    working = [role for role in trials if role.works(scene)]
    require(working, "programs that work with the task's command lines", "none works", certain=True)
    for role in working:
        known = scene.known(CommandLines)
        form = known.forms.pop(role.name)
        fixed = known.fixed.pop(role.name)
        if failed := attempt(scene, trials[role]):
            if form != role.forms[0]:
                words = form.format(*role.ports, host=HOST, path="FILE", name="NAME")
                failed.seen += f"\nThe other checks start it as: {scene.scripts[role.name]} {words}"
            elif fixed:
                failed.seen += f"\nThe other checks replace {fixed} in its source by their ports."
            raise failed
    for role in trials:
        is_demanded = role.name in scene.command_lines  # A teacher's variation may leave it out.
        if is_demanded and role not in working:
            script = scene.scripts.get(role.name, f"The {role.name}")
            scene.remark(
                f"{script} does not work yet, whichever arguments it gets. So its command line"
                " cannot be checked yet. It loses points only in its other checks."
            )
            scene._is_excused = True


def changed_copy(scene: Scene, numbers: dict[int, int]) -> Path:
    """Return a folder with the submission, in whose source these numbers are replaced."""
    if not numbers:
        return scene.folder
    scene.note_step(f"in a copy of the source, replace {[*numbers]} by {[*numbers.values()]}")
    folder = scene.copy_folder()
    pattern = re.compile(rb"\b(?:%b)\b" % b"|".join(b"%d" % number for number in numbers))

    def new_number(old: re.Match[bytes]) -> bytes:
        return b"%d" % numbers[int(old[0])]

    for path in sources(folder):
        path.write_bytes(pattern.sub(new_number, path.read_bytes()))
    return folder


@contextlib.contextmanager
def if_demanded(scene: Scene, words: str) -> Iterator[None]:
    """Make a failure of these steps a remark, if the student's task lacked these words."""
    try:
        yield
    except Failed:
        if not scene.waives(words):
            raise
