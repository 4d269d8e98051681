"""The term, vote, role, log and commit index are found by their values, whatever their names."""

import re
from operator import methodcaller

import pytest

from labtools.simulation.explaining.peer_indexes import PeerVariable, _keys_by_peer
from labtools.simulation.judging.findings import Part
from tests.designs.catalog import Program
from tests.simulation.planted import edited, searching
from tests.support.renaming import NAMES, rename_variables

OF_THE_STARTER = {
    Part.TERM: "current_term",
    Part.VOTE: "voted_for",
    Part.ROLE: "state",
    Part.LOG: "log",
    Part.COMMIT: "commit_index",
}


def found_in(folder, spare):
    with searching(folder, spare) as search:
        return search._workers.do(methodcaller("raft_variables", search.plan_without_faults()))


@pytest.mark.slow
def test_they_are_found_under_meaningless_names(tmp_path):
    folder = edited(tmp_path, "6b")
    new_names = rename_variables(folder, NAMES["6b"])
    found = found_in(folder, tmp_path / "spare")
    assert found.names == {part: new_names[name] for part, name in OF_THE_STARTER.items()}
    assert found.offsets[Part.LOG] == 1
    assert found.next_index == PeerVariable(new_names["next_index"])
    assert found.match_index == PeerVariable(new_names["match_index"])


@pytest.mark.slow
def test_names_that_are_swapped_do_not_mislead(tmp_path):
    folder = edited(tmp_path, 6)
    path = folder / "server.py"
    text = path.read_text().replace("self.voted_for", "self.spare")
    text = text.replace("self.leader_id", "self.voted_for").replace("self.spare", "self.leader_id")
    path.write_text(text)
    assert found_in(folder, tmp_path / "spare").names[Part.VOTE] == "leader_id"


@pytest.mark.slow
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


@pytest.mark.slow
def test_a_log_that_is_only_in_a_database_is_no_variable(tmp_path):
    found = found_in(Program("aio6c").plant(tmp_path), tmp_path / "spare")
    assert found.names.keys() == OF_THE_STARTER.keys() - {Part.LOG}


def with_edits(design, parent, *edits):
    further = [dict(zip(("file", "old", "new"), edit, strict=True)) for edit in edits]
    return Program(design).plant(parent, further)


@pytest.mark.slow
def test_a_list_of_offsets_in_a_file_is_not_taken_for_the_log(tmp_path):
    first = (
        "storage.py",
        "        self.records = []\n",
        "        self.offsets = []\n        self.records = []\n",
    )
    accepted = "            self.commit(min(request.leader_commit"
    updated = f"            self.log.offsets = [99 * n for n in range(len(self.log))]\n{accepted}"
    folder = with_edits("modules6c", tmp_path, first, ("node.py", accepted, updated))
    assert found_in(folder, tmp_path / "spare").names[Part.LOG] == "node.log.records"


@pytest.mark.slow
def test_variables_in_inherited_slots_are_found(tmp_path):
    slots = 'class Ballot:\n    __slots__ = "term", "vote"\n'
    slots += 'class Meta(Ballot):\n    __slots__ = ("path",)\n'
    folder = with_edits("modules6c", tmp_path, ("storage.py", "class Meta:\n", slots))
    found = found_in(folder, tmp_path / "spare")
    assert found.names[Part.TERM] == "node.meta.term"
    assert found.names[Part.VOTE] == "node.meta.vote"
    assert found.match_index == PeerVariable("node.peers", "match")


@pytest.mark.slow
def test_the_length_that_was_sent_is_not_taken_for_the_match_index(tmp_path):
    folder = edited(tmp_path, "6b")
    script = folder / "server.py"
    lengths = "self.sent = {peer: index - 1 for peer, index in self.next_index.items()}"
    source = script.read_text()
    source = source.replace(
        "        self.next_index:", "        self.sent = {}\n        self.next_index:"
    )
    source = re.sub(r"(?m)^( +)(.*= self.next_index\[peer\] - 1)", rf"\1{lengths}\n\1\2", source)
    assert source.count("self.sent") >= 2
    script.write_text(source)
    assert found_in(folder, tmp_path / "spare").match_index == PeerVariable("match_index")


@pytest.mark.parametrize(
    "keys",
    [
        ["127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7000"],
        [("localhost", 7002), ("localhost", 7001)],
        [7000, 7002, 7001],
        ["node2", "node0", "node1"],
        ["2", "1"],
        [0, 2],
        ["localhost:7000", "localhost:7002"],
    ],
)
def test_a_key_belongs_to_the_server_that_it_names_in_any_order(keys):
    lanes = ["server 0", "server 1", "server 2"]
    owners = dict(enumerate(lanes, 7000))
    by_peer = _keys_by_peer(dict.fromkeys(keys, 0), "server 0", lanes, owners)
    last_digits = {key: re.findall(r"\d", str(key))[-1] for key in keys}
    assert by_peer == {f"server {digit}": key for key, digit in last_digits.items() if digit != "0"}
