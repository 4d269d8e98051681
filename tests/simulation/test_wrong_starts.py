"""Servers that are not one cluster get advice instead of a verdict, and all others are searched."""

import pytest

from labtools.simulation.search.search import CannotSimulate
from tests.simulation.planted import edited, searching, simulate

pytestmark = pytest.mark.slow
START = "    server.start()\n"
CREATE = "    raft = kind("
ID = "int(sys.argv[1])"
OTHERS = "if peer != my_id"
SHARES_PORTS = '"grpc.so_reuseport", 0', '"grpc.so_reuseport", 1'
LEAD = "    def lead(self) -> None:\n"
FOLLOW = "self.leader_id = request.leader_id"
NO_TIMER = "elif now >= self.deadline:", "elif False:"
ASKS_ONE_AND_CRASHES = "        self.request_vote(min(self.peers)); time.sleep(0.01); 1 / 0"
CHANNEL_FOR_EACH_CALL = [
    ("peer: rpc.RaftStub(", "peer: lambda address=address: rpc.RaftStub("),
    ("[peer].RequestVote", "[peer]().RequestVote"),
    ("[peer].AppendEntries", "[peer]().AppendEntries"),
]


def first(line):
    return CREATE, f"    {line}\n{CREATE}"


def last(line):
    return START, f"{START}    {line}\n"


def own_channel(server):
    return f"grpc.insecure_channel({server}.addresses[{server}.id])"


def built_in(ids, address="localhost:{7000 + i}"):
    return first(f"addresses = {{i: f'{address}' for i in {ids}}}")


def listening_on(address):
    return "add_insecure_port(addresses[raft.id])", f"add_insecure_port(f'{address}')"


def lab_with(parent, edits):
    return edited(parent, 6, *(("server.py", old, new) for old, new in edits))


WRONG = {
    "four addresses": ([built_in("range(4)")], "go to `localhost:7003`, where none"),
    "two addresses": ([built_in("range(2)")], "KeyError: 2"),
    "ids from 1": ([built_in("(1, 2, 3)")], "KeyError: 0"),
    "ids from 1 as an index": (
        [
            built_in("(1, 2, 3)"),
            listening_on("{[*addresses.values()][raft.id - 1]}"),
            ("starts at {addresses[raft.id]}", "starts"),
        ],
        "server 0 has one peer more",
    ),
    "ids from 1 as an offset": (
        [
            built_in("(1, 2, 3)"),
            listening_on("[::]:{7000 + raft.id}"),
            ("starts at {addresses[raft.id]}", "starts"),
        ],
        "A guess: the program counts its ids from 1.",
    ),
    "one id": ([(ID, "1")], "the same port, 21601"),
    "host names": ([built_in("range(3)", "node{i}:7000"), SHARES_PORTS], "the same port, 7000"),
    "a port as the argument": ([listening_on("[::]:{raft.id}")], "its argument for a port"),
    "an id from the keyboard": ([(ID, "int(input())")], "input()"),
    "more arguments": ([first("sys.argv[3]")], "IndexError"),
    "JSON": ([first("import json; json.loads(lines[0])")], "JSONDecodeError"),
    "no peers": ([built_in(f"[{ID}]")], "no server opens a channel to a peer"),
    "no peers and no majority": ([built_in("range(3)"), (OTHERS, "if False")], "know no peers"),
    "the peers of server 0": ([(OTHERS, "if peer")], "to itself, and none to server 0"),
    "a wait for a fourth server": (
        [
            built_in("range(4)"),
            last("grpc.channel_ready_future(grpc.insecure_channel(addresses[3])).result()"),
        ],
        "channels to `localhost:7003`",
    ),
}
ONE_CLUSTER = {
    "three addresses": [built_in("range(3)")],
    "a late server": [built_in("range(3)"), first(f"time.sleep(8 * ({ID} == 2))")],
    "calls to itself": [(OTHERS, "")],
    "calls to itself on new channels": [(OTHERS, ""), *CHANNEL_FOR_EACH_CALL],
    "a second port": [SHARES_PORTS, (START, f"    server.add_insecure_port('[::]:9000')\n{START}")],
    "another call elsewhere": [
        last("rpc.RaftStub(grpc.insecure_channel('a:9')).GetLeader.future(pb.GetLeaderRequest())")
    ],
    "a spare channel to itself, and a finding at its first call": [
        *CHANNEL_FOR_EACH_CALL,
        last("grpc.insecure_channel(addresses[raft.id])"),
        (
            "        for peer in self.peers:\n            self.request_vote(peer)",
            ASKS_ONE_AND_CRASHES,
        ),
    ],
    "a channel to itself in the leader alone": [(LEAD, f"{LEAD}        {own_channel('self')}\n")],
    "a channel to server 1 in all": [last("grpc.insecure_channel(addresses[1])")],
    "channels to itself and to the leader, and others for each call": [
        *CHANNEL_FOR_EACH_CALL,
        last(own_channel("raft")),
        (FOLLOW, f"{FOLLOW}; grpc.insecure_channel(self.addresses[self.leader_id])"),
    ],
    "no timer": [NO_TIMER, built_in("range(3)")],
    "no timer and no channel yet": [NO_TIMER, *CHANNEL_FOR_EACH_CALL],
    "a crash after the start": [built_in("range(3)"), last("1 / 0")],
    "a leader without votes that crashes": [
        *CHANNEL_FOR_EACH_CALL,
        last("raft.lead(); 1 / 0"),
    ],
}


@pytest.mark.parametrize("name", WRONG)
def test_a_search_says_what_the_servers_did_and_what_they_got(tmp_path, name):
    edits, seen = WRONG[name]
    folder = lab_with(tmp_path, edits)
    with pytest.raises(CannotSimulate) as raised, searching(folder, tmp_path / "spare") as search:
        search.find(1, lambda: False)
    text = " ".join(str(raised.value).split())
    assert seen in text
    assert "`server.py ID`" in text and "`2 127.0.0.1 21602`" in text
    assert "Your own" not in text


@pytest.mark.parametrize("name", ONE_CLUSTER)
def test_neither_a_habit_nor_a_bug_is_called_a_wrong_start(tmp_path, name):
    with searching(lab_with(tmp_path, ONE_CLUSTER[name]), tmp_path / "spare") as search:
        assert not search.habits.obstacle


def test_only_a_search_is_refused_and_a_seed_still_runs(tmp_path):
    folder = lab_with(tmp_path, [built_in("range(4)")])
    assert simulate(folder).returncode == 2
    assert simulate(folder, "--seed", "1").returncode in (0, 1)


def test_a_seed_of_servers_on_one_port_does_not_crash_the_tool(tmp_path):
    done = simulate(lab_with(tmp_path, [(ID, "0")]), "--seed", "1")
    assert (done.returncode, done.stderr) == (1, "")
