"""A teacher's subclass may have its own member under any name that a later release has added."""

import json
import subprocess
import sys

import pytest

from labtools.catalog import ROOT
from tests.grading import members
from tests.support.releases import since, unpacked

# Only the grader makes these, so no instance is of a teacher's class.
MADE_BY_US = "author.Scene.", "author.Program."
# A teacher gives these to the grader, which must therefore read them.
SETTINGS = {"author.Lab.walk", "author.Variation.task_edition"}
# These private names of the Raft client are not kept apart from a subclass's.
PRIVATE = {"_get", "_list", "_collect", "_upgrade_timeout"}


@pytest.mark.ci
@pytest.mark.parametrize("release", since("1.4.0"))
def test_a_class_neither_guards_nor_uses_a_name_that_was_free_in_a_release(release):
    old, new = (
        json.loads(subprocess.check_output([sys.executable, members.__file__], cwd=root))
        for root in (unpacked(release), ROOT)
    )
    taken = {
        f"{kind}.{name}"
        for kind in old
        for name in new[kind]["claimed"]
        if name not in old[kind]["all"]
    }
    taken -= {f"raft_client.AsyncClient.{name}" for name in PRIVATE}
    assert not {name for name in taken - SETTINGS if not name.startswith(MADE_BY_US)}, (
        "use `replaceable` for a property, `Class.method(self)` for a call, and `__name` for state"
    )
