"""Lab 6, what drives the core: clients' commands, suspension, and what becomes of both."""

import asyncio
from types import SimpleNamespace

import pytest

from labtools.catalog import ROOT
from tests.lab06.core import server as core_server
from tests.lab06.driven import core, protocol, until, waiting
from tests.lab06.sim_servers.network import Context, messages, server
from tests.support.harness import load

peers = load(ROOT / "lab06_raft/network/peers.py")
Link = load(ROOT / "lab06_raft/network/link.py").Link


def test_a_command_that_was_given_up_is_committed_all_the_same(play, monkeypatch):
    monkeypatch.setattr(waiting, "COMMIT_TIMEOUT", 0.02)

    async def scene(node):
        given_up = node.write(*"abcd")
        assert await asyncio.gather(*given_up) == [None] * 4
        node.acknowledge_all()
        assert node.raft.values == dict.fromkeys("abcd", "1")

    play(scene)


def test_a_command_is_answered_with_its_place_once_it_is_committed(play):
    async def scene(node):
        (first,) = node.write("a")
        await until(lambda: node.sent == ["a"])
        node.acknowledge_all()
        assert await first == (2, 1)

    play(scene)


def test_a_command_that_another_leader_has_replaced_is_lost(play):
    async def scene(node):
        lost = node.write(*"abc")
        await until(lambda: node.keys == list("abc"))
        node.depose()
        assert node.raft.commit_index == 2
        assert await asyncio.gather(*lost) == [None] * 3

    play(scene)


def test_a_leader_takes_commands_although_some_of_an_earlier_term_were_lost(play):
    async def scene(node):
        node.write(*"abcdef")
        await until(lambda: node.keys == list("abcdef"))
        node.depose()
        assert node.keys == []
        node.lead()
        (again,) = node.write("again")
        await until(lambda: node.sent == ["again"])
        node.acknowledge_all()
        assert await again

    play(scene)


def test_all_commands_that_waited_for_a_majority_are_answered_though_the_log_is_compacted(play):
    async def scene(node):
        waited = node.write(*map(str, range(50)))
        await until(lambda: len(node.sent) == 50)
        node.acknowledge_all()
        assert node.raft.log.snapshot_index > 40
        assert None not in await asyncio.gather(*waited)

    play(scene, snapshot_after=50)


def test_a_command_for_which_there_is_no_room_is_refused_at_once(play):
    async def scene(node):
        node.write("a", "b")
        (third,) = node.write("c")
        assert await third is None
        assert node.keys == ["a", "b"]

    play(scene, waiting_entries=2)


def test_a_batch_waits_for_clients_just_answered_and_anew_after_each_request(play, monkeypatch):
    monkeypatch.setattr(waiting, "GATHER_INTERVAL", 1000.0)
    monkeypatch.setattr(waiting, "GATHER_TIMEOUT", 9000.0)

    async def scene(node):
        node.write("a")
        await until(lambda: node.sent == ["a"])
        node.write("b", "c")  # while the first one is under way
        await until(lambda: node.keys == list("abc"))
        node.acknowledge_first()
        assert node.sent == ["a"]
        node.write("d")  # of the client that was answered: now all are there
        await until(lambda: node.sent == list("abcd"))
        node.acknowledge_all()  # the clients of b, c and d are answered
        first = await gathering_with(node, "e")
        second = await gathering_with(node, "f")
        assert first.cancelled()
        assert second.when() > first.when()
        node.write("g")
        await until(lambda: node.sent == list("abcdefg"))

    async def gathering_with(node, key):
        node.write(key)
        await until(lambda: node.keys[-1] == key)
        return node.waiting._flush_timer

    play(scene)


def test_a_batch_goes_out_in_time_even_if_requests_keep_coming(play, monkeypatch):
    monkeypatch.setattr(waiting, "GATHER_INTERVAL", 1000.0)
    monkeypatch.setattr(waiting, "GATHER_TIMEOUT", 0.01)

    async def scene(node):
        node.write("a")
        await until(lambda: node.sent == ["a"])
        node.write("b", "c", "d")
        await until(lambda: node.keys == list("abcd"))
        node.acknowledge_first()
        await until(lambda: node.sent == list("abcd"))

    play(scene)


def test_a_batch_does_not_wait_long_for_a_client_that_sends_no_more(play):
    async def scene(node):
        node.write("a")
        await until(lambda: node.sent == ["a"])
        (second,) = node.write("b")
        await until(lambda: node.keys == ["a", "b"])
        node.acknowledge_first()
        assert node.sent == ["a"]
        await until(lambda: node.sent == ["a", "b"])

    play(scene)


def test_the_commands_of_a_single_client_go_out_at_once(play, monkeypatch):
    monkeypatch.setattr(waiting, "GATHER_INTERVAL", 1000.0)
    monkeypatch.setattr(waiting, "GATHER_TIMEOUT", 9000.0)

    async def scene(node):
        for count in range(1, 10):
            node.write(f"{count}")
            await until(lambda count=count: len(node.sent) == count)
            node.acknowledge_all()

    play(scene)


def test_a_fact_that_a_command_waits_for_is_checked_only_after_a_change(play):
    async def scene(node):
        looks = []
        waits = asyncio.create_task(node.waiting.until(lambda: looks.append(1), 1000.0))
        await until(lambda: looks)
        for _ in range(9):
            node.step(node.raft.learn_commit, protocol.Place(1, 1))
        assert len(looks) == 1
        node.depose()
        assert len(looks) == 2
        waits.cancel()

    play(scene)


def test_a_command_without_a_session_is_passed_on_once(play):
    """The leader may have applied it, though no answer has come."""

    async def scene(node):
        asked = []

        async def set_value(request, timeout):
            asked.append(request)
            raise peers.CallFailed(peers.Failure.TIMED_OUT)

        heartbeat = protocol.AppendEntriesRequest(1, 1, 0, 0, (), 0)
        node.step(node.raft.append_entries, heartbeat, node.loop.time())
        node.peers[1].set_value = set_value
        command = messages.SetValRequest(key="a", value="1")
        answer = await server.RaftServicer(node, {}, None).SetVal(command, Context())
        assert (answer.success, len(asked)) == (False, 1)

    play(scene, leads=False)


async def set_value(request, timeout):
    """Answer as a leader does that has committed the command."""
    await asyncio.sleep(0.01)
    return messages.SetValReply(success=True, index=2, term=1)


def test_a_command_is_answered_by_a_follower_when_it_can_be_read_there(play):
    async def scene(node):
        def copy(prev, entry):
            request = protocol.AppendEntriesRequest(1, 1, *prev, (entry,), 0)
            node.step(node.raft.append_entries, request, node.loop.time())

        copy((0, 0), protocol.Entry(1))
        node.peers[1].set_value = set_value
        servicer = server.RaftServicer(node, {}, None)
        command = messages.SetValRequest(key="a", value="1")
        answer = asyncio.create_task(servicer.SetVal(command, Context()))
        await asyncio.sleep(0.3)
        assert not answer.done()  # a large value may take its time
        copy((1, 1), protocol.Entry(1, "a", "1"))
        assert (await answer).success
        assert node.raft.values == {"a": "1"}

    play(scene, leads=False)


def test_a_command_is_answered_by_a_follower_though_its_copy_is_in_the_snapshot(play):
    async def scene(node):
        entries = (protocol.Entry(1), protocol.Entry(1, "a", "1"))
        request = protocol.AppendEntriesRequest(1, 1, 0, 0, entries, 2)
        node.step(node.raft.append_entries, request, node.loop.time())
        assert node.raft.log.snapshot_index == 2
        node.peers[1].set_value = set_value
        command = messages.SetValRequest(key="a", value="1")
        answer = server.RaftServicer(node, {}, None).SetVal(command, Context())
        assert (await asyncio.wait_for(answer, 1.5)).success

    play(scene, leads=False, snapshot_after=2)


def test_a_suspension_answers_all_that_waits_and_lets_nothing_out(play):
    async def scene(node):
        requests = [*node.write("a", "b"), *node.read(1)]
        await until(lambda: node.keys == ["a", "b"])
        node.suspend(1000)
        answers = asyncio.gather(*requests)
        assert await asyncio.wait_for(answers, 0.9) == [None, None, False]  # at once
        asked = len(node.peers[1].asked)
        node.step(node.raft.tick, node.raft.deadline)
        await asyncio.sleep(0.01)
        assert len(node.peers[1].asked) == asked

    play(scene)


def test_a_suspended_server_takes_in_no_reply_and_lets_no_timer_run(play):
    async def scene(node):
        reply = node.loop.create_future()
        node.peers[1].ask = lambda request, headers: reply
        node.step(node.raft.tick, node.raft.deadline)
        node.suspend(1000)
        reply.set_result((protocol.AppendEntriesReply(99, False), protocol.Headers()))
        await asyncio.sleep(0.01)
        assert node.raft.current_term == 1
        core.Node._arm_timer(node)
        assert node._wake_up is None

    play(scene)


def test_the_election_timer_begins_anew_after_a_suspension(play):
    async def scene(node):
        begun = node.loop.time()
        assert node.raft.deadline < begun
        node.suspend(0)
        await until(lambda: not node.suspended)
        assert node.raft.deadline >= begun + node.raft.timer.timeout

    play(scene, leads=False)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("size", "used", "timeout"),
    [(0, "small", 1.6), (31_900, "small", 7.98), (32_000, "large", 8.0), (10**6, "large", 201.6)],
)
def test_large_messages_have_a_connection_of_their_own_and_more_time(size, used, timeout):
    def stub(name):
        async def take(message, timeout):
            taken.append((name, message, timeout))
            return messages.AppendEntriesReply()

        return SimpleNamespace(AppendEntries=take, SetVal=take)

    async def ask(value: str) -> None:
        link = Link("127.0.0.1:1")  # never connects
        peer = peers.Peer(link, core_server().timer)
        channels = link._channels
        channels.small_stub, channels.large_stub = stub("small"), stub("large")
        peer._pace.part_size = 10**6  # as on a fast link
        entries = (protocol.Entry(1, "a", value),)
        await peer.ask(protocol.AppendEntriesRequest(1, 0, 0, 0, entries, 0), protocol.Headers())
        await peer.set_value(messages.SetValRequest(key="a", value=value), 1.0)

    taken = []
    asyncio.run(ask("1" * size))
    (name, _, given), (other, command, rest) = taken
    assert (name, other, rest, command.forwarded) == (used, used, 1.0, True)
    assert given == pytest.approx(timeout, abs=0.01)
