"""Plain solutions with edits, and the command that simulates them."""

import ast
import contextlib
import functools
import json
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

from labtools.catalog import ROOT, plain_folder
from labtools.simulation.commands.preparing import prepare
from labtools.simulation.search.runner import Runner
from labtools.simulation.search.search import Search
from labtools.simulation.search.workers import Workers
from tests.support.edits import change, copy_to_edit
from tests.support.releases import plain_of
from tests.support.renaming import NAMES, rename_variables


def read_cases(name):
    """Return the cases in a file of this folder, by their ids."""
    file = json.loads(Path(__file__).with_name(name).read_bytes())
    return {case["id"]: case | {"base": file["base"]} for case in file["cases"]}


CASES = read_cases("cases.json")
UNTIL_FOUND = "--seconds", "250"
# Shrinking keeps any finding, so with a limit in seconds the load may decide which rule is shown.
REPEATABLY = "--runs", "400"
ASYNCIO_SERVERS = {
    lab: Path(__file__).with_name("asyncio_servers") / file
    for lab, file in {"6": "election.py", "6b": "replication.py", "6c": "storage.py"}.items()
}


def edited(parent, lab, *edits, source=None):
    """Return a folder "lab" with a plain solution; an edit is a file, an old and a new text."""
    folder = parent / "lab"
    # The default, `copy2`, needs a call of Windows that Wine lacks.
    copy_to_edit(source or plain_folder(lab), folder, copy_function=shutil.copyfile)
    for file, old, new in edits:
        change(folder / file, old, new)
    return folder


def planted(parent, case):
    edits = [(edit["file"], edit["old"], edit["new"]) for edit in case["edits"]]
    return edited(parent, case["lab"], *edits, source=plain_of(case["base"], case["lab"]))


def simulate(*arguments, typed="", cwd=ROOT):
    command = [sys.executable, "-m", "labtools", "simulate", *map(str, arguments)]
    return subprocess.run(command, cwd=cwd, input=typed, capture_output=True, text=True)


def options_in(screen):
    """Return the options of the command in the last row of a screen."""
    words = shlex.split(screen.splitlines()[-1])
    return words[words.index("--seed") :]


def story(screen):
    """Return the rows from the first event to what was seen."""
    rows = [*screen.splitlines(), ""]
    first = next(number for number, row in enumerate(rows) if row.startswith("FAIL")) + 2
    if rows[first].startswith("  The likely cause:"):
        first = rows.index("", first) + 1
    return rows[first : rows.index("", first)]


def add_prints(path):
    """Print something at the start of each function, and move all lines."""
    tree = ast.parse(path.read_text())
    for node in ast.walk(tree):
        if isinstance(node, ast.FunctionDef):
            node.body.insert(0, ast.parse(f"print('in {node.name}')").body[0])
    path.write_text(ast.unparse(tree))


def with_asyncio(parent, lab, *edits):
    """Return a folder "lab" with the asyncio server of a lab; an edit is as for `edited`."""
    folder = edited(parent, lab)
    for source in ASYNCIO_SERVERS.values():
        shutil.copyfile(source, folder / source.name)
    for file, old, new in edits:
        change(folder / file, old, new)
    (folder / ASYNCIO_SERVERS[lab].name).replace(folder / "server.py")
    return folder


@contextlib.contextmanager
def searching(folder, spare, workers=1, ignored=(), is_fitted=True):
    """Yield a search, and end its workers."""
    spare.mkdir()
    lab = prepare(folder, spare, is_fitted=is_fitted)
    with Workers(workers, spare, functools.partial(Runner, lab)) as started:
        yield Search(started, lab, ignored)


def keeps_its_screen(shown, folder, spare, program):
    """Rename a program's variables, and tell whether its finding differs in those names alone.

    `program` is its key in `NAMES`.
    """
    new_names = rename_variables(folder, NAMES[program])
    with searching(folder, spare) as search:
        again = search.show(shown.plan)
    old_words, new_words = (re.split(r"(\w+)", "\n".join(result.rows)) for result in (shown, again))
    if again.rule != shown.rule or len(old_words) != len(new_words):
        return False
    return all(
        new in (old, new_names.get(old)) for old, new in zip(old_words, new_words, strict=True)
    )
