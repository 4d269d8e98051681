"""A teacher's subclass may have its own member under any name that a later release has added."""

import json
import subprocess
import sys

import pytest

from labtools.author import Failed
from labtools.catalog import ROOT
from labtools.grading.runner import judge
from tests.grading import members
from tests.support.releases import since, unpacked

# Only the grader makes these, so no instance is of a teacher's class.
MADE_BY_US = "author.Scene.", "author.Program."
# A teacher gives these to the grader, which must therefore read them.
SETTINGS = {"author.Lab.walk", "author.Variation.task_edition"}
# Only a lab with DATA in its command line reaches it, and that came in the same release.
SETTINGS |= {"author.Cluster.data"}
# Students read the libraries, so their private names keep a single underscore.
PRIVATE = "raft_client.AsyncClient._", "chord_client.AsyncClient._"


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
    assert not {name for name in taken - SETTINGS if not name.startswith(MADE_BY_US + PRIVATE)}, (
        "use `replaceable` for a property, `Class.method(self)` for a call, and `__name` for state"
    )


@pytest.mark.parametrize("own", [[(0, 1)], {1: "mine"}, len])
def test_a_failure_may_have_spans_of_its_own_kind(scene, own):
    class Overlap(Failed):
        spans = own

    assert judge._outcome_of(scene, Overlap("a", "b", steps=["c"])).failure.steps == ["c"]
