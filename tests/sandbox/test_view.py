"""What programs see of generated folders, in which random links lead to tools.

Each tool can be started by the path that names it, and reads its library. No file that only lies
beside an installation, or beside a link on the way to it, can be read.
"""

import json
import os
import random
import subprocess
import sys

import pytest

from labtools import sandbox
from labtools.sandbox.view import View
from tests.grading.samples import put
from tests.sandbox.test_sandbox import LANDLOCK, NAMESPACES

pytestmark = pytest.mark.linux

TOOLS = 40
TOOL = '#!/bin/sh\ncat "$(dirname "$(readlink -f "$0")")/../lib/words"\n'
IN_A_SANDBOX = """
import json, sys
from labtools.datatypes.jobs import Job
from labtools.grading.runner import judge
kind, home, tools, script = json.load(sys.stdin)
box = judge._sandbox(Job(0, "", "", tools=tools, isolation=kind, home=home))
box.seal()
printed, _ = box.start_command(["sh", "-c", script], box.home).communicate()
print(printed.decode(), end="", flush=True)
"""


def behind_links(tool, top, chance):
    """Return another path to a tool, through links to it or to folders above it."""
    for step in range(chance.randrange(4)):
        parts = tool.relative_to(top).parts
        depth = chance.randint(1, len(parts))
        target = top.joinpath(*parts[:depth])
        link = top / f"links{step}" / target.name
        put(link.parent, {"marks.csv": "private"})
        is_relative = chance.random() < 0.5
        link.symlink_to(os.path.relpath(target, link.parent) if is_relative else target)
        tool = link.joinpath(*parts[depth:])
    return tool


@pytest.mark.slow
@pytest.mark.parametrize(
    "kind, trial", [(sandbox.NAMESPACES, NAMESPACES), (sandbox.LANDLOCK, LANDLOCK)]
)
def test_each_tool_works_and_nothing_beside_it_can_be_read(tmp_path, kind, trial):
    if subprocess.run(trial, capture_output=True).returncode:
        pytest.skip(f"this machine has no {kind}")
    tools = []
    for seed in range(TOOLS):
        top = tmp_path / str(seed)
        files = {"bin/tool": TOOL, "lib/words": f"{seed}\n", "marks.csv": "private"}
        put(top / "course/software", files)
        put(top / "course", {"marks.csv": "private"})
        tool = top / "course/software/bin/tool"
        tool.chmod(0o755)
        tools.append(str(behind_links(tool, top, random.Random(seed))))
    home = tmp_path / "checks/home"
    home.mkdir(parents=True)
    reads = [f"cat {path}" for path in tmp_path.rglob("marks.csv")]
    request = json.dumps([kind, str(home), tools, "\n".join([*tools, *reads])])
    command = [sys.executable, "-c", IN_A_SANDBOX]
    ran = subprocess.run(command, input=request, capture_output=True, text=True, check=True)
    assert ran.stdout.split() == list(map(str, range(TOOLS)))


@pytest.mark.parametrize(
    "folder, is_shown", [("go", True), ("go1.26", True), ("course", False), ("good-work", False)]
)
def test_only_a_folder_that_is_named_after_its_tool_is_shown_whole(tmp_path, folder, is_shown):
    put(tmp_path / folder, {"bin/go": ""})
    tool = tmp_path / folder / "bin/go"
    tool.chmod(0o755)
    assert (tmp_path.resolve() / folder in View.of((str(tool),)).shown) == is_shown
