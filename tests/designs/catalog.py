"""Right Raft servers that do not look like our solutions, and edits of them.

docs/project/testing.md says what they are for. Each folder here is one design, and its name ends
with its lab. It has

    program/      the server, without those of raft.proto and client.py that are the task's
    bugs.json     edits that can do harm, most with the report of such a bug in a real library
    rights.json   edits that leave it right, if there are any
    test_harm.py  shows the harm of each bug, without the grader and the simulation
"""

import json
import shutil
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from labtools.catalog import plain_folder
from tests.support.edits import change_once, copy_to_edit

HERE = Path(__file__).parent
_GIVEN = "raft.proto", "config.conf", "client.py"

# No change to the search was made, kept or dropped because of a bug of these designs. Whoever
# studies why one of their bugs is missed must take its design off this list.
HELD_OUT = "applier6c", "backup6c", "single6b"


class Program(NamedTuple):
    """A design, or an edit of it."""

    design: str
    name: str = ""  # of the edit
    edits: tuple[dict, ...] = ()  # Each replaces the text `old`, which `file` has once, by `new`.

    def __str__(self) -> str:
        return f"{self.design}.{self.name}" if self.name else self.design

    @property
    def lab(self) -> str:
        return self.design[-2:]

    def plant(self, parent: Path, further_edits: Iterable[dict] = ()) -> Path:
        """Write the program into a new folder below `parent`, and return that folder."""
        folder = copy_to_edit(HERE / self.design / "program", parent / f"lab{self.lab}")
        for name in _GIVEN:
            if not (folder / name).exists():
                shutil.copyfile(plain_folder(self.lab) / name, folder / name)
        for edit in (*self.edits, *further_edits):
            change_once(folder / edit["file"], edit["old"], edit["new"])
        return folder


def designs() -> list[str]:
    return sorted(path.parent.name for path in HERE.glob("*/program"))


def bugs_of(design: str) -> list[Program]:
    return _edited(design, "bugs.json")


def right_programs() -> list[Program]:
    """Return each design, and its right edits."""
    programs = []
    for design in designs():
        programs += [Program(design), *_edited(design, "rights.json")]
    return programs


def program_named(name: str) -> Program:
    """Return a design or an edit of it, such as "actor6c" or "actor6c.torn-tail"."""
    design, _, _ = name.partition(".")
    programs = [*right_programs(), *bugs_of(design)]
    (found,) = [program for program in programs if str(program) == name]
    return found


def _edited(design: str, file: str) -> list[Program]:
    path = HERE / design / file
    rows = json.loads(path.read_bytes()) if path.exists() else []
    return [Program(design, row["id"], tuple(row["edits"])) for row in rows]
