"""Lab 6, what drives the core, and the disk: nothing leaves before it is saved."""

import asyncio
import gc
import math
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.lab06.core import vote
from tests.lab06.driven import protocol, until


class SlowDisk:
    """Saves when the test lets it."""

    def __init__(self):
        self.begun = 0  # saves
        self.saved = []
        self.may_save = threading.Semaphore(0)

    def save(self, unsaved):
        self.begun += 1
        assert self.may_save.acquire(timeout=10)
        self.saved.append(unsaved)


@pytest.fixture
def disk():
    return SlowDisk()


@pytest.fixture
def executor():
    with ThreadPoolExecutor(1) as pool:
        yield pool


def test_a_vote_is_sent_only_when_it_is_on_disk(play, disk, executor):
    async def scene(node):
        reply = asyncio.create_task(
            node.answer(node.raft.request_vote, vote(1), protocol.Headers())
        )
        await until(lambda: disk.begun)
        assert not reply.done()
        assert node.said == []
        disk.may_save.release()
        assert await reply == (1, True)
        assert disk.saved[0][:2] == (1, 1)
        assert [view.voted_for for view in node.said] == [1]

    play(scene, leads=False, save=disk.save, executor=executor)


def test_what_comes_while_a_save_is_under_way_waits_for_the_next_one(play, disk, executor):
    async def scene(node):
        first = asyncio.create_task(
            node.answer(node.raft.request_vote, vote(1), protocol.Headers())
        )
        await asyncio.sleep(0)
        second = asyncio.create_task(
            node.answer(node.raft.request_vote, vote(2), protocol.Headers())
        )
        again = asyncio.create_task(
            node.answer(node.raft.request_vote, vote(2, candidate=2), protocol.Headers())
        )
        await asyncio.sleep(0)
        disk.may_save.release()
        assert await first == (1, True)
        await until(lambda: disk.begun == 2)
        assert not second.done()
        assert not again.done()
        disk.may_save.release()
        assert (await second, await again) == ((2, True), (2, False))
        assert [unsaved.current_term for unsaved in disk.saved] == [1, 2]

    play(scene, leads=False, save=disk.save, executor=executor)


def test_calls_that_peers_give_up_leave_nothing_while_the_disk_hangs(play, disk, executor):
    """A leader makes 20 a second, and a disk may hang for days."""

    def count_cancelled():
        gc.collect()
        futures = [found for found in gc.get_objects() if type(found) is asyncio.Future]
        loop = asyncio.get_running_loop()  # Futures of other loops belong to other tests.
        return sum(future.cancelled() for future in futures if future.get_loop() is loop)

    async def scene(node):
        for term in 1, 2:  # what follows waits for the first save, and then for the second one
            for _ in range(50):
                call = asyncio.create_task(
                    node.answer(node.raft.request_vote, vote(term), protocol.Headers())
                )
                await asyncio.sleep(0)
                call.cancel()
                await asyncio.wait([call])
        assert count_cancelled() < 50
        disk.may_save.release(2)

    play(scene, leads=False, save=disk.save, executor=executor)


def test_a_reply_that_changes_nothing_waits_for_the_save_that_it_relies_on(play, disk, executor):
    async def scene(node):
        entry = protocol.Entry(1, "a", "1")
        request = protocol.AppendEntriesRequest(1, 1, 0, 0, (entry,), 0)
        tasks = [
            asyncio.create_task(node.answer(node.raft.append_entries, request, protocol.Headers()))
            for _ in range(2)
        ]
        await until(lambda: disk.begun)
        assert not any(task.done() for task in tasks)
        disk.may_save.release()
        assert await asyncio.gather(*tasks) == [(1, True, 0)] * 2
        assert len(disk.saved) == 1

    play(scene, leads=False, save=disk.save, executor=executor)


def test_a_candidate_asks_for_votes_only_when_its_own_vote_is_on_disk(play, disk, executor):
    async def scene(node):
        node.step(node.raft.tick, node.raft.deadline)
        await until(lambda: disk.begun)
        assert node.peers[1].asked == []
        assert node._deadline == math.inf  # the candidacy does not end before it has begun
        disk.may_save.release()
        await until(lambda: node.peers[1].asked)
        assert isinstance(node.peers[1].asked[0], protocol.RequestVoteRequest)

    play(scene, leads=False, save=disk.save, executor=executor)


def test_the_time_for_votes_begins_when_they_are_asked_for(play, disk, executor):
    async def scene(node):
        node.raft.timer.ends_at = 0.0
        node.step(node.raft.tick, 0.0)
        await until(lambda: disk.begun)
        on_disk = node.loop.time()
        disk.may_save.release()
        await until(lambda: node.peers[1].asked)
        assert node.raft.deadline >= on_disk + node.raft.timer.timeout

    play(scene, leads=False, save=disk.save, executor=executor)


def test_a_follower_stands_for_no_election_while_it_saves(play, disk, executor):
    """It could not save its own vote, and would refuse a leader that is heard again."""

    async def scene(node):
        reply = asyncio.create_task(
            node.answer(node.raft.request_vote, vote(1), protocol.Headers())
        )
        await until(lambda: disk.begun)
        assert node._deadline == math.inf
        disk.may_save.release()
        await reply
        assert node._deadline == node.raft.timer.ends_at

    play(scene, leads=False, save=disk.save, executor=executor)


def test_a_leader_with_a_slow_disk_sends_heartbeats_and_entries_and_commits_later(
    play, disk, executor
):
    async def scene(node):
        disk.may_save.release()
        node.step(node.raft.tick, node.raft.deadline)
        await until(lambda: node.peers[1].asked)
        node.vote()
        node.acknowledge_all()
        assert node.raft.commit_index == 0
        assert node._deadline == node.raft.timer.ends_at
        written = node.write("a")
        await until(lambda: node.sent == ["a"])
        asked = len(node.peers[2].asked)
        for _ in range(3):
            node.step(node.raft.tick, node.raft.deadline)
        await until(lambda: len(node.peers[2].asked) == asked + 3)
        node.acknowledge_all()
        await asyncio.sleep(0.01)
        assert not written[0].done()
        disk.may_save.release(5)
        assert await written[0] == (2, 1)

    play(scene, leads=False, save=disk.save, executor=executor)


def test_the_commands_of_a_batch_share_one_save(play):
    saves = []

    async def scene(node):
        saves.clear()
        node.write(*"abc")
        await until(lambda: node.sent == list("abc"))
        assert [[entry.key for entry in save.entries] for save in saves] == [list("abc")]

    play(scene, save=saves.append)


def test_a_save_that_fails_ends_the_process_before_anything_is_answered(play, executor):
    def fail(unsaved):
        raise OSError("no space left")

    async def scene(node):
        ended = node.loop.create_future()

        def end(error):
            ended.set_result(str(error))
            raise SystemExit

        node._fail = end
        reply = asyncio.create_task(
            node.answer(node.raft.request_vote, vote(1), protocol.Headers())
        )
        with pytest.raises(SystemExit):
            await asyncio.wait_for(ended, 10)
        assert await ended == "no space left"
        assert not reply.done()

    with pytest.raises(SystemExit):
        play(scene, leads=False, save=fail, executor=executor)
