"""Lab 6 with many keys, many clients, and a clean-up on a disk that is nearly full."""

import asyncio
import os
import random
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests.lab06.cluster import ASSIGNED, messages, rpc, services
from tests.lab06.core import Entry, SwapEntry, answer, leader, propose, raft, save
from tests.lab06.disks import MEMBERS, Disk, Snapshot, unsaved
from tests.lab06.released import unpack
from tests.lab06.test_library import service
from tests.lab06.test_state_machine import state_machine
from tests.lab06.test_store import client_of

# Listings


def test_the_ordered_values_follow_sets_and_deletes():
    chance = random.Random(0)
    keys = ["".join(chance.choices("ab\0я\U0010ffff", k=chance.randint(1, 7))) for _ in range(6000)]
    machine = state_machine.StateMachine(dict.fromkeys(keys[:1000], "first"), {})
    for deletes in 0.2, 0.9, 1, 0:
        for index, key in enumerate(keys):
            delete = SwapEntry(1, key, "", deletes=True)
            machine.apply(index, delete if chance.random() < deletes else Entry(1, key, f"{index}"))
        for prefix in "", "c", *keys[:40], *machine.ordered._borders:
            pairs = machine.values.items()
            expected = sorted((key, value) for key, value in pairs if key.startswith(prefix))
            assert list(zip(*machine.ordered.copy(prefix), strict=True)) == expected


def test_a_small_listing_of_many_keys_takes_one_turn_of_the_server(play):
    async def scene(node):
        node.raft.replica.machine.restore({f"{n:05}": "x" for n in range(20_000)}, {})
        servicer = service.RaftServicer(node, {}, None)
        (page,) = servicer._pages(node.raft.replica.machine, "1234")
        assert [pair.key for pair in page.values] == [f"1234{n}" for n in range(10)]

    play(scene)


# Sessions


@pytest.mark.parametrize("is_applied", [True, False])
@pytest.mark.parametrize("arrived", [True, False])
@pytest.mark.parametrize("others", [9_999, 10_000])
def test_a_retry_is_too_late_only_after_10_000_other_clients(others, arrived, is_applied):
    snapshot = Snapshot(50_000, 1, {}, dict.fromkeys(range(100, 10_100), 1))
    first = [Entry(1, "k", "1", 7, 1)] if arrived else []
    later = [Entry(1, "k", "2", 20_000 + n % others, n + 1) for n in range(12_000)]
    replica = raft.Replica(raft.Saved(1, None, snapshot, first + later), raft.Limits())
    replica.commit(replica.log.last_index if is_applied else 50_001)
    assert replica.may_apply_twice(7, since=50_000) == (others == 10_000)


def test_a_new_client_after_10_000_others_gets_its_first_write_through_a_failover(start):
    cluster = start(3, timeouts=ASSIGNED)
    cluster.roles()

    async def crowd():
        async with rpc.grpc.aio.insecure_channel(f"127.0.0.1:{cluster.ports[0]}") as channel:
            set_value = services.RaftStub(channel).SetVal

            async def write(clients):
                for client in clients:
                    request = messages.SetValRequest(key="k", client_id=client, sequence=1)
                    while not (await set_value(request)).success:
                        await asyncio.sleep(0.05)

            await asyncio.gather(*(write(range(n, 10_001, 50)) for n in range(1, 51)))

    asyncio.run(crowd())
    with client_of(cluster) as store, ThreadPoolExecutor(1) as thread:
        leader, followers = cluster.roles()
        store.get("k")
        for follower in followers:
            cluster.servers[follower].pause()
        state = partial(cluster.call, leader, "Status", messages.StatusRequest())
        before = state().state.last_index
        first = thread.submit(store.compare_and_set, "new", None, "1")
        wait_until(lambda: state().state.last_index > before)
        cluster.servers[leader].kill()
        for follower in followers:
            cluster.servers[follower].resume()
        assert first.result() is True


# Space


def size(directory):
    return sum(file.stat().st_size for file in directory.iterdir())


def test_deleting_gives_the_space_back_without_further_writes(start):
    cluster = start(1, "--data-dir", "data")
    with client_of(cluster) as store:
        for n in range(20):
            store.set(f"{n}", "x" * 900_000)
        assert size(cluster.folders[0] / "data") > 18_000_000
        assert all(store.delete(f"{n}") for n in range(20))
        wait_until(lambda: size(cluster.folders[0] / "data") < 10_000_000)
        store.set("last", "1")
        cluster.break_down(0, "kill")()
        assert store.list() == {"last": "1"}


def test_a_follower_that_is_away_does_not_keep_deleted_values_in_the_leaders_log():
    core, calls = leader(snapshot_after_size=100)
    for call in calls:
        answer(core, call)
    core.call_lost(calls[1])
    for value, compacted in ("x" * 200, 0), ("", 3):
        answer(core, *propose(core, "k", value=value))
        for _ in core.log.entries[:]:
            core.compact()
            save(core)
        assert core.log.snapshot_index == compacted


@pytest.mark.slow
def test_a_delete_needs_little_space_and_the_manual_shrinks_an_older_file(tmp_path):
    data = unpack("format4/0", tmp_path / "data")
    values = dict.fromkeys("abcdefgh", "x" * 900_000)
    with closing(Disk(data, 0, MEMBERS)) as disk:
        disk.save(unsaved(first=10, installed=Snapshot(9, 1, values)))
        disk.checkpoint()
        before = size(data)
        disk.save(unsaved(first=10, compacted=Snapshot(9, 1, dict.fromkeys("abcd"))))
        assert size(data) - before < 200_000
    manual = (ROOT / "docs/labs/raft.md").read_text(encoding="utf-8")
    (command,) = re.findall(r'python3 -c "(.*VACUUM.*)"', manual)
    temporary = tmp_path / "tmp"
    temporary.mkdir()
    before = temporary.stat().st_mtime_ns
    env = os.environ | {"TMPDIR": str(temporary)}
    subprocess.run([sys.executable, "-c", command], cwd=data, env=env, check=True)
    assert temporary.stat().st_mtime_ns == before  # SQLite removes a temporary file at once.
    with closing(Disk(data, 0, MEMBERS)) as disk:
        assert list(disk.load().snapshot.values) == [*"efgh"] and size(data) < 3_700_000
        assert disk.db.execute("PRAGMA auto_vacuum").fetchone() == (2,)
