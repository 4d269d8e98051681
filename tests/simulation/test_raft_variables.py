"""The term, vote, role, log and commit index are found by their values, whatever their names."""

from operator import methodcaller

import pytest

from labtools.simulation.judging.findings import Part
from tests.designs.catalog import Program
from tests.simulation.planted import edited, searching
from tests.support.marks import next_stage
from tests.support.renaming import rename_variables

OF_THE_STARTER = {
    Part.TERM: "current_term",
    Part.VOTE: "voted_for",
    Part.ROLE: "state",
    Part.LOG: "log",
    Part.COMMIT: "commit_index",
}


def found_in(folder, spare):
    with searching(folder, spare) as search:
        return search._workers.do(methodcaller("raft_variables", search.habits))


def test_they_are_found_under_meaningless_names(tmp_path):
    folder = edited(tmp_path, "6b")
    new_names = rename_variables(folder)
    found = found_in(folder, tmp_path / "spare")
    assert found.names == {part: new_names[name] for part, name in OF_THE_STARTER.items()}
    assert found.offsets[Part.LOG] == 1


@next_stage
def test_names_that_are_swapped_do_not_mislead(tmp_path):
    folder = edited(tmp_path, 6)
    path = folder / "server.py"
    text = path.read_text().replace("self.voted_for", "self.spare")
    text = text.replace("self.leader_id", "self.voted_for").replace("self.spare", "self.leader_id")
    path.write_text(text)
    assert found_in(folder, tmp_path / "spare").names[Part.VOTE] == "leader_id"


@next_stage
@pytest.mark.parametrize(
    ("design", "part", "name"),
    [
        ("paper6b", Part.LOG, "node.log.entries"),
        ("polling6b", Part.COMMIT, "commit_index"),
        ("actor6c", Part.ROLE, "node.role"),
    ],
)
def test_they_are_found_in_other_designs(tmp_path, design, part, name):
    found = found_in(Program(design).plant(tmp_path), tmp_path / "spare")
    assert found.names.keys() == OF_THE_STARTER.keys()
    assert found.names[part] == name
    assert sorted(found.roles.values()) == ["candidate", "follower", "leader"]


@next_stage
def test_a_log_that_is_only_in_a_database_is_no_variable(tmp_path):
    found = found_in(Program("aio6c").plant(tmp_path), tmp_path / "spare")
    assert found.names.keys() == OF_THE_STARTER.keys() - {Part.LOG}
