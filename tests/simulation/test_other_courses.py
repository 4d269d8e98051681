"""A right server with another layout or other messages is searched, or is told what to change."""

import pytest

from labtools.lab_folder import NotRunnable
from labtools.simulation.commands import scope
from labtools.simulation.commands.locating import find_server
from labtools.simulation.commands.preparing import prepare
from labtools.simulation.judging import old_state
from labtools.simulation.search import fixed_search
from labtools.simulation.search.search import CannotSimulate
from tests.simulation.planted import edited, searching

START = "    server.start()\n"


def replace_everywhere(folder, old, new):
    for path in [*folder.glob("*.py"), folder / "raft.proto"]:
        path.write_text(path.read_text().replace(old, new))


def test_the_only_script_that_serves_is_taken_and_several_are_named(tmp_path):
    folder = edited(tmp_path, 6)
    script = (folder / "server.py").rename(folder / "consensus.py")
    (folder / "plot.py").write_text("import sys; print(sys.argv)")
    assert find_server(folder, 6).scripts["server"] == "consensus.py"
    (folder / "gateway.py").write_text(script.read_text())
    with pytest.raises(NotRunnable, match=r"(?s)consensus.py and gateway.py.*`server.py ID`"):
        find_server(folder, 6)


def test_a_folder_of_tests_is_not_taken_for_the_program(tmp_path):
    folder = edited(tmp_path, 6)
    (folder / "tests").mkdir()
    (folder / "core").mkdir()
    (folder / "tests/test_server.py").write_text((folder / "server.py").read_text())
    (folder / "client.py").rename(folder / "tests/test_client.py")
    (folder / "raft.proto").rename(folder / "core/raft.proto")
    (folder / "server.py").rename(folder / "core/consensus.py")
    (folder / "server.py").write_text("from core.consensus import main\nmain()\n")
    found = find_server(folder, 6)
    assert found.folder / found.scripts["server"] == folder.resolve() / "server.py"


def test_a_missing_rpc_is_shown_with_its_fields_beside_those_that_are_there(tmp_path):
    folder = edited(tmp_path, 6, ("raft.proto", "rpc AppendEntries", "rpc Ship"))
    with pytest.raises(NotRunnable, match=r"(?s)RequestVote, Ship,.*AppendEntries\(int64 term"):
        prepare(folder, tmp_path)


@pytest.mark.slow
def test_the_error_is_that_of_the_command_line_that_the_program_takes(tmp_path):
    second_argument = "server.py", "sys.argv[1]", "sys.argv[2]"
    folder = edited(tmp_path, 6, second_argument, ("server.py", START, "    1 / 0\n"))
    refused = pytest.raises(CannotSimulate, match="ZeroDivisionError")
    with refused, searching(folder, tmp_path / "spare"):
        pass


@pytest.mark.slow
def test_a_server_that_tests_its_own_port_claims_no_term(tmp_path):
    own_stub = "rpc.RaftStub(grpc.insecure_channel(addresses[raft.id]))"
    test = f"    {own_stub}.AppendEntries(pb.AppendEntriesRequest())\n"
    folder = edited(tmp_path, 6, ("server.py", START, START + test))
    with searching(folder, tmp_path / "spare") as search:
        assert fixed_search.find(search, 1, 6) is None


@pytest.mark.slow
def test_a_reply_in_words_is_no_failed_write(tmp_path):
    folder = edited(
        tmp_path,
        "6b",
        ("raft.proto", "SetValReply { bool success", "SetValReply { string status"),
        ("server.py", "SetValReply(success=success)", "SetValReply(status='OK' * success)"),
        ("server.py", "SetValReply(success=False)", "SetValReply()"),
    )
    refused = pytest.raises(CannotSimulate, match="the reply of SetVal has no bool")
    with searching(folder, tmp_path / "spare") as search, refused:
        fixed_search.find(search, 1, 1)


@pytest.mark.slow
def test_a_log_whose_requests_cannot_be_read_is_neither_accused_nor_cleared(tmp_path):
    folder = edited(tmp_path, "6b", ("raft.proto", "int32 leader_id = 2", "string leader_id = 2"))
    replace_everywhere(folder, "leader_id=self.id)", "leader_id=f'node{self.id}')")
    replace_everywhere(folder, "= request.leader_id", "= int(request.leader_id[4:])")
    with searching(folder, tmp_path / "spare") as search:
        assert fixed_search.find(search, 1, 30) is None
        assert scope.remark_on_rpcs(search).startswith("No commit was judged")


@pytest.mark.slow
def test_a_high_first_term_is_pointed_out(tmp_path):
    folder = edited(tmp_path, 6, ("server.py", "current_term = 0", "current_term = 40"))
    with searching(folder, tmp_path / "spare") as search:
        assert "term 41" in old_state.remark(search.habits)


@pytest.mark.slow
def test_indexes_that_mean_something_else_suggest_no_loss_in_any_run(tmp_path):
    previous = "request.prev_log_index"
    ask = "self.ask(self.peers[peer].AppendEntries, "
    skipping = (
        "sent = pb.AppendEntriesRequest.FromString(request.SerializeToString());"
        f" sent.prev_log_index += bool({previous}); {ask}sent,"
    )
    folder = edited(
        tmp_path,
        "6b",
        ("server.py", f"{ask}request,", skipping),
        ("server.py", f"previous = {previous}", f"previous = max({previous} - 1, 0)"),
    )
    with searching(folder, tmp_path / "spare") as search:
        results = [search.play(search.plan(search.seed(number))) for number in range(1, 21)]
    [rule] = {result.rule for result in results if result.rule}
    assert rule.endswith("(R3 of lab 6b)")
    assert "cannot be judged reliably" in results[0].remarks[0]
