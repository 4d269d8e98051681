"""Lab 6: a programming error prints its traceback, wherever in a server it is."""

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests.support.edits import copy_to_edit

PLACES = {
    "an RPC": ("core/raft.py", "granted = self._may_vote(request)"),
    "a task": ("core/raft.py", "self.votes.add(call.peer)"),
    "a timer": ("core/raft.py", "self.current_term += 1"),
    "the thread that saves": ("disk/storage.py", 'self.db.execute("BEGIN")'),
}


@pytest.mark.parametrize("place", PLACES)
def test_a_name_error_is_shown_with_its_place_in(place, start, tmp_path):
    name, statement = PLACES[place]
    lab = copy_to_edit(ROOT / "lab06_raft", tmp_path / "lab")
    source = (lab / name).read_text(encoding="utf-8")
    (lab / name).write_text(source.replace(statement, f"typo; {statement}"), encoding="utf-8")
    servers = start(2, "--data-dir", "data", script=lab / "server.py").servers
    last_line = "\nNameError: name 'typo' is not defined"
    errors = wait_until(lambda: [server.err for server in servers if last_line in server.err])
    assert f'{name}", line' in errors[0]
