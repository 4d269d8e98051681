"""What to tell the author of a server that expects another start than the one in startup.py.

Each sentence is short enough for a remark of `labs check`.
"""

import re
import textwrap
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from labtools.common.words import listed
from labtools.rules import startup

__all__ = ["Start", "leftover_state", "may_hold_state", "some_names", "with_details"]

_HOST = "127.0.0.1"
_EXAMPLE_PORT = 50000  # as in the task
_QUOTED = 40  # characters of a line of the author's file
_WIDTH = 98  # of a row, without its margin
_NAMED = 3  # files
_SEARCHED = 4096  # bytes at the start of a file
_NO_STATE = re.compile(
    r".*\.(py[ci]?|proto|md|rst|conf|toml|ya?ml|sh|bat|pdf|png|jpe?g|html|zip)"
    r"|(\.|requirements|readme|license|makefile|dockerfile).*",
    re.IGNORECASE,
)


@dataclass(frozen=True)
class Start:
    """How the servers were started.

    Args:
        command: such as "server.py ID".
        home: the folder of the server's script, with the author's own files.
        ports: those in the config; none if they differ from start to start.
    """

    command: str
    home: Path
    ports: Sequence[int] = ()
    config: str = startup.CONFIG
    config_line: str = startup.CONFIG_LINE

    def advice(self) -> list[str]:
        """Return sentences on what the servers got, and on what to change."""
        form = re.sub(r"\{(\w+).*?\}", lambda field: field[1].upper(), self.config_line)
        change = (
            f"Take the id from that command line, and all servers with their addresses from"
            f" {self.config} (`{form}`). Their number varies, and there is no other input."
        )
        return [self._given(), *self._replaced_config(), change]

    def explain(self, headline: str, *facts: str) -> str:
        """Return an error message that ends with the advice."""
        return with_details(headline, *facts, *self.advice())

    def _line(self, number: int, port: int) -> str:
        return self.config_line.format(id=number, host=_HOST, port=port)

    def _given(self) -> str:
        quoted = [f"`{self._line(number, port)}`" for number, port in enumerate(self.ports)]
        example = self._line(0, _EXAMPLE_PORT)
        lines = f"the lines {listed(quoted)}" if quoted else f"lines such as `{example}`"
        return (
            f"Each server is started as `{self.command}`, with ids from 0,"
            f" and gets a {self.config} with {lines}."
        )

    def _replaced_config(self) -> list[str]:
        """Return a sentence on the author's own file, if that begins unlike ours."""
        paths = sorted(self.home.iterdir())
        own = [path for path in paths if path.name.lower() == self.config.lower()]
        text = _beginning(own[0]) if own else ""
        rows = (line.partition("#")[0].split() for line in text.splitlines())
        first = " ".join(next(filter(None, rows), []))
        ours = re.escape(self._line(0, _EXAMPLE_PORT))
        ours = ours.replace(re.escape(_HOST), r"[\w.-]+")
        ours = ours.replace(str(_EXAMPLE_PORT), r"\d+")
        if not first or re.fullmatch(ours, first):
            return []
        return [f"Your own {own[0].name} is not used. It begins differently: `{first[:_QUOTED]}`."]


def leftover_state(folder: Path, term: int) -> list[str]:
    """Return sentences on the files from which a new server may have this term, if any."""
    paths = sorted(path for path in folder.rglob("*") if path.is_file())
    suspects = [path for path in paths if may_hold_state(path)]
    if not suspects:
        return []
    with_term = [path for path in suspects if re.search(rf"\b{term}\b", _beginning(path))]
    names = [path.relative_to(folder).as_posix() for path in with_term or suspects]
    return [
        f"A new server must start in term 0 (R2 of lab 6), but its first reply has term {term}."
        " That can fail the checks of other rules.",
        "A guess: it loads the state of an earlier run. If so, delete that: see"
        f" {some_names(names)}.",
    ]


def may_hold_state(path: Path) -> bool:
    """Tell whether a file's name is not that of a source, of settings or of a document."""
    return not _NO_STATE.fullmatch(path.name)


def some_names(names: Sequence[str]) -> str:
    """Return the first few names of files as a list in words, with the number of the others."""
    shown = list(names[:_NAMED])
    if len(names) > _NAMED:
        shown.append(f"{len(names) - _NAMED} more")
    return listed(shown)


def _beginning(path: Path) -> str:
    if path.is_symlink() or not path.is_file():  # A link could lead out of the submission.
        return ""
    with path.open("rb") as file:
        return file.read(_SEARCHED).decode("utf-8-sig", "replace")


def with_details(headline: str, *details: str) -> str:
    """Return a line, and below it an indented paragraph for each detail."""
    sentence = f"{headline.removesuffix('.')}."  # A table shows it all in one line.
    return "\n".join([sentence, *map(_wrapped, details)])


def _wrapped(text: str) -> str:
    """Break a text into indented rows, but not within what it quotes."""
    protected = re.sub("`.*?`", lambda quoted: quoted[0].replace(" ", "\0"), text)
    rows = textwrap.fill(protected, _WIDTH, subsequent_indent="  ", break_on_hyphens=False)
    return textwrap.indent(rows, "  ").replace("\0", " ")
