"""Lab 6's client library, its RPC SetVals, and client.py --pipeline."""

import asyncio
import contextlib

import pytest

from labtools.catalog import ROOT
from labtools.clients import raft_client
from labtools.common.ports import free_port
from tests.lab06.cluster import ASSIGNED, CLIENT, messages, rpc
from tests.lab06.disks import MEMBERS, Disk
from tests.lab06.driven import until
from tests.lab06.sim_servers.network import Context
from tests.support.harness import load
from tests.support.readers import read_across

service = load(ROOT / "lab06_raft/serving/client_service.py")


def addresses(cluster, *numbers):
    members = numbers or range(len(cluster.ports))
    return [f"127.0.0.1:{cluster.ports[member]}" for member in members]


def set_all(node, keys, sequence=1, client_id=7, **more):
    values = [{"key": key, "value": "1"} for key in keys]
    request = messages.SetValsRequest(values=values, client_id=client_id, sequence=sequence, **more)
    return asyncio.ensure_future(service.RaftServicer(node, {}, None).SetVals(request, Context()))


def test_a_retry_of_several_commands_appends_only_those_that_are_not_done(play):
    async def scene(node):
        for keys, sequence, log in [("abc", 1, "abc"), ("bcde", 2, "abcde")]:
            reply = set_all(node, keys, sequence)
            await until(lambda log=log: node.keys == list(log))
            assert not reply.done()
            node.acknowledge_all()
            assert (await reply).success
        assert (await set_all(node, "de", 4)).success
        assert not (await set_all(node, "ab", 1)).success  # its client has given up
        assert node.keys == list("abcde")

    play(scene)


def test_a_leader_without_room_for_all_commands_appends_none_behind_a_gap(play):
    async def scene(node):
        reply = await set_all(node, "abcde")
        assert (reply.success, reply.asked_as_leader, node.keys) == (False, True, ["a", "b"])

    play(scene, waiting_entries=2)


def test_a_retry_whose_session_may_be_forgotten_is_not_appended(play):
    async def scene(node):
        node.raft.replica.machine.sessions.update(dict.fromkeys(range(100, 10_100), 1))
        assert (await set_all(node, "a", client_id=100, retry=True)).success
        assert (await set_all(node, "a", retry=True)).forgotten and not node.keys

    play(scene)


def test_a_follower_says_that_it_has_appended_nothing(play):
    async def scene(node):
        assert await set_all(node, "a") == messages.SetValsReply()

    play(scene, leads=False)


@pytest.mark.parametrize(
    "keys, sequence, client_id",
    [("", 1, 7), (["a", ""], 1, 7), ("a", 0, 7), ("a", 1, 0), ("ab", 2**63 - 1, 7)],
)
def test_commands_that_no_client_sends_are_refused_together(play, keys, sequence, client_id):
    async def scene(node):
        with pytest.raises(rpc.grpc.aio.AbortError):
            await set_all(node, keys, sequence, client_id)
        assert not node.keys

    play(scene)


def test_a_program_that_knows_only_a_follower_sets_and_gets_at_the_leader(three):
    with raft_client.Client(*addresses(three, three.followers()[0]), timeout=20) as cluster:
        for value in ("", "two words, Казань", "x" * 100_000):
            cluster.set("library", value)
            assert cluster.get("library") == value
        assert cluster.get("never set") is None
        with pytest.raises(ValueError, match="at most 1000000 bytes"):
            cluster.set("library", "я" * 500_000)
    with pytest.raises(ConnectionError, match="closed"):
        cluster.set("library", "x")


@pytest.mark.slow
def test_without_a_server_a_write_has_certainly_not_happened():
    with raft_client.Client(f"127.0.0.1:{free_port()}", timeout=0.3) as cluster:
        for operation in (lambda: cluster.set("key", "value"), lambda: cluster.get("key")):
            with pytest.raises(ConnectionError):
                operation()


def test_a_leader_without_a_majority_leaves_a_write_unknown_and_answers_no_read(start):
    cluster = start(2)
    with raft_client.Client(*addresses(cluster), timeout=3) as client:
        cluster.write("key", "old")
        assert client.get("key") == "old"
        cluster.servers[cluster.followers()[0]].kill()
        with pytest.raises(raft_client.OutcomeUnknown):
            client.set("key", "new")
        with pytest.raises(ConnectionError):
            client.get("key")


def test_only_a_server_that_has_timed_out_gets_more_time_for_the_next_attempt(three):
    async def check(state):
        attempts = raft_client.calls.Attempts()
        slow, other = addresses(three, 0, 1)
        error = raft_client.batches.failure(rpc.grpc.StatusCode.DEADLINE_EXCEEDED, "")
        attempts.note(slow, error)
        for address, seconds in (slow, 5), (other, 2):
            async with state._connections.to(address, attempts):
                assert seconds / 2 < attempts.countdown()() <= seconds

    async def scene():
        async with raft_client.AsyncClient(*addresses(three)) as client:
            await client._runner.run(check, client._state)

    three.roles()
    asyncio.run(scene())


def applied(cluster):
    """Kill the leader; return the keys of its log, without the entries that its sessions skip."""
    leader = cluster.leader()
    cluster.servers[leader].kill()
    with contextlib.closing(Disk(cluster.folders[leader] / "data", leader, MEMBERS)) as disk:
        keys = []
        last = {}
        for _, key, _, client_id, sequence in disk.load().log:
            if key and sequence > last.get(client_id, 0):
                keys.append(key)
                last[client_id] = sequence
        return keys


@pytest.mark.parametrize("fault", ["kill", "stop", "suspend"])
def test_writes_are_applied_once_and_in_order_although_the_leader_fails(start, fault):
    cluster = start(3, "--data-dir", "data", timeouts=ASSIGNED)
    keys = [f"key {n}" for n in range(4000)]

    async def scene():
        async with raft_client.AsyncClient(*addresses(cluster), timeout=30) as client:
            writes = [asyncio.create_task(client.set(key, "x")) for key in keys]
            await writes[0]
            await asyncio.sleep(0.002)  # the next request is on its way
            cluster.break_down(cluster.leader(), fault)
            assert not writes[-1].done()
            await asyncio.gather(*writes)

    asyncio.run(scene())
    assert applied(cluster) == keys


def test_writes_keep_their_order_in_each_kind_of_event_loop(start):
    cluster = start(3, "--data-dir", "data")
    client = raft_client.AsyncClient(*addresses(cluster), timeout=30)
    keys = [f"key {n}" for n in range(900)]

    async def write(some_keys):
        await asyncio.gather(*(client.set(key, "x") for key in some_keys))

    asyncio.run(write(keys[:300]))
    asyncio.run(write(keys[300:600]))
    with contextlib.closing(asyncio.new_event_loop()) as loop:
        loop.run_until_complete(write(keys[600:]))
    asyncio.run(client.close())
    assert applied(cluster) == keys


def test_with_pipeline_a_read_sees_the_writes_before_it_and_answers_keep_their_order(spawn, one):
    lines = [f"connect {addresses(one)[0]}", "getval p0"]
    answers = ["None"]
    for n in range(100):
        lines += [f"setval p{n % 3} old", f"setval p{n % 3} {n}"]
        answers += ["True", "True"]
        if n % 10 == 0:
            lines += [f"getval p{n % 3}", "getval"]
            answers += [f"{n}", "usage: getval KEY"]
    client = spawn(CLIENT, "--pipeline", *(f"-c{line}" for line in lines))
    assert (client.wait(), client.err) == (1, "")
    assert client.lines == ["The client starts", *answers, "The client ends"]


def test_the_client_keeps_its_connection_from_command_to_command(one, relay, capsys):
    client = load(ROOT / CLIENT).Client()
    between = relay(one.ports[0])
    with contextlib.closing(client):
        client.run_lines([f"connect 127.0.0.1 {between.port}", "setval kept 1"])
        first = set(between._carriers)
        client.run_lines(["getval kept", "getval kept"])
        assert len(first) == 1 and between._carriers == first
        client.target = f"127.0.0.1:{free_port()}"  # as a program may do
        client.run_lines(["getval kept"])
    assert capsys.readouterr().out == f"True\n1\n1\nThe server {client.target} is unavailable\n"


@pytest.mark.parametrize("timeout, wait", [(2, None), (10, 1)])
def test_readers_that_give_up_early_leave_a_stopped_leader(start, timeout, wait):
    cluster = start(3, timeouts=ASSIGNED)
    cluster.write("stopped", "x")
    client = raft_client.AsyncClient(*addresses(cluster), timeout=timeout)

    def stop_leader():
        cluster.servers[cluster.leader()].pause()

    assert read_across(stop_leader, client, "stopped", wait) == "x"
