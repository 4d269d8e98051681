"""A search finds a write and a read of other names, or says that it has not tested them."""

import pytest

from labtools.simulation.commands.preparing import prepare
from tests.simulation.planted import edited, options_in, simulate, story
from tests.simulation.stepped import function_in

MESSAGES = """
message Key { string key = 1; }
message Pair { string key = 1; bytes value = 2; }
message Operation { string key = 1; string value = 2; string kind = 3; }
message Member { string id = 1; string address = 2; }
message Done { bool ok = 1; string error = 2; }
message Redirect { bool wrong_leader = 1; }
message Value { string value = 1; bool found = 2; }
"""
LOOKUP = "value = self.values.get(request.key)"
READ = "pb.GetValReply:\n"
FORWARD = """\
        if leader := self.peers.get(self.leader_id):
            return leader.Get(request, 1)
"""
RIGHT_READS = {
    "only at the leader": (LOOKUP, f"{LOOKUP} if self.state == 'leader' else None"),
    "a word for a missing key": (LOOKUP, f"{LOOKUP} or 'NOT_FOUND'"),
    "passed on to the leader": (READ, READ + FORWARD),
}
ANY_LOG = "server.py", "(request.last_log_term, request.last_log_index) < own", "False"


def renamed(parent, *edits, **names):
    folder = edited(parent, "6b", *edits)
    for path in folder / "raft.proto", folder / "server.py":
        for old, new in names.items():
            path.write_text(path.read_text().replace(f"{old}(", f"{new}("))
    return folder


@pytest.mark.parametrize(
    ("rpcs", "write", "read"),
    [
        (["Put Pair Done", "Lookup Key Value", "Delete Key Value"], "Put", "Lookup"),
        (["SetVal Pair Done", "Put Pair Done", "Read Key Value"], "SetVal", "Read"),
        (["Write Pair Done", "ForwardWrite Pair Done", "Exists Key Done"], "Write", ""),
        (["Put Pair Done", "Store Pair Done", "Read Key Value"], "", ""),
        (["Join Member Done", "Execute Operation Done", "Put Pair Redirect"], "", ""),
    ],
)
def test_an_rpc_is_taken_by_its_fields_only_without_doubt(tmp_path, rpcs, write, read):
    folder = edited(tmp_path, 6)
    lines = ["rpc {}({}) returns ({});".format(*rpc.split()) for rpc in rpcs]
    with (folder / "raft.proto").open("a") as proto:
        proto.write(f"{MESSAGES} service Clients {{ {' '.join(lines)} }}")
    lab = prepare(folder, tmp_path)
    assert (lab.own_name("SetVal"), lab.own_name("GetVal")) == (write, read)


def test_a_bug_of_a_log_behind_put_is_found_and_repeats_also_in_a_test(step, tmp_path):
    folder = renamed(tmp_path, ANY_LOG, SetVal="Put", GetVal="Lookup")
    found = simulate(folder, "--runs", 200)
    assert found.stderr == (
        "Lab 6b: 2 to 5 servers, election timeout about 0.23 s, writes by Put, reads by Lookup.\n"
    )
    assert "R10 of lab 6b" in found.stdout
    options = options_in(found.stdout)
    assert story(simulate(folder, *options).stdout) == story(found.stdout)
    source = step(folder, *options).do("save_test")["source"]
    with pytest.raises(AssertionError, match="R10 of lab 6b"):
        function_in(source)()


@pytest.mark.slow
def test_a_log_that_nothing_has_written_to_gets_no_all_clear(tmp_path):
    done = simulate(renamed(tmp_path, ANY_LOG, SetVal="Apply"), "--runs", 20)
    printed = " ".join(done.stdout.split())
    assert done.stderr.endswith("no writes or reads.\n")
    assert "of lab 6b. RPCs that were never called: Apply and GetVal." in printed
    assert "Only elections were tested" in printed and "SetVal(string key" in printed


@pytest.mark.slow
@pytest.mark.parametrize("name", RIGHT_READS)
def test_a_read_of_another_course_need_not_answer_as_getval_does(tmp_path, name):
    folder = renamed(tmp_path, ("server.py", *RIGHT_READS[name]), GetVal="Get")
    done = simulate(folder, "--runs", 30)
    assert done.returncode == 0, done.stdout
    assert "Remark: Get may be meant only for the leader" in done.stdout


@pytest.mark.slow
def test_a_read_of_another_name_still_shows_an_entry_that_is_applied_too_soon(tmp_path):
    at_once = "server.py", "min(request.leader_commit, ", "min(len(self.log), "
    folder = renamed(tmp_path, at_once, GetVal="Lookup")
    assert "of lab 6b" in simulate(folder, "--runs", 30).stdout.splitlines()[0]
