"""Lab 6 carries a command without knowing its kind, so a new one touches little."""

import asyncio
import random
from contextlib import closing
from importlib import import_module

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests.lab06.cluster import SERVER, messages
from tests.lab06.core import append, leader
from tests.lab06.disks import MEMBERS, Disk, unsaved
from tests.lab06.test_operators import await_catch_up, fill, stop
from tests.lab06.test_store import client_of
from tests.support.edits import change, copy_to_edit
from tests.support.harness import load
from tests.support.seeds import seeds

commands = load(ROOT / "lab06_raft/core/commands.py")
codec = load(ROOT / "lab06_raft/network/codec.py")
replica = load(ROOT / "lab06_raft/core/replica.py")
TEXTS = ["", "0", "k", "\0'\"", "я\U0001fae8", "x" * 70_000]
SAMPLES = {int: [0, 1, 2**63 - 1], bool: [False, True], str: TEXTS, str | None: [None, *TEXTS]}
COUNTER = """
class CountEntry(NamedTuple("Fields", [*Entry.__annotations__.items(), ("counts", bool)])):
    def apply(self, old):
        return True, str(int(old or 0) + 1)
"""


@pytest.mark.parametrize("seed", seeds(4))
def test_every_entry_comes_back_from_the_network_and_from_the_disk(seed, tmp_path):
    pick = random.Random(seed).choice
    entries = []
    for kind in [*commands.VERSIONS] * 200:
        entry = kind(*(pick(SAMPLES[field_type]) for field_type in kind.__annotations__.values()))
        has_flag = any(field is True for field in entry)  # A flag shows the kind.
        if kind is commands.Entry or has_flag:
            entries.append(entry)
    data = codec.to_message(append(1, entries=entries), codec.Headers()).SerializeToString()
    received = codec.from_message(messages.AppendEntriesRequest.FromString(data)).entries
    with closing(Disk(tmp_path, 0, MEMBERS)) as disk:
        disk.save(unsaved(entries=received))
        assert list(map(repr, disk.load().log)) == list(map(repr, entries))


def test_a_leader_appends_as_many_commands_of_a_request_as_may_wait():
    server, _ = leader(waiting_entries=4)
    assert not server.leadership.propose(*[commands.Entry(key="k")] * 9)
    assert server.log.last_index == 4


@pytest.fixture
def lab(tmp_path):
    """A copy of the lab with the command of COUNTER, which its library has in place of `delete`."""
    lab = copy_to_edit(ROOT / "lab06_raft", tmp_path / "counting")
    for file, old, new in [
        ("raft.proto", "bool deletes = 8;", "bool deletes = 8; bool counts = 9;"),
        ("core/commands.py", "\n# All kinds", f"{COUNTER}# All kinds"),
        ("core/commands.py", "= Entry | SwapEntry", "= Entry | SwapEntry | CountEntry"),
        ("raft_client/cluster.py", '""), deletes=True', '""), counts=True'),  # in `delete`
    ]:
        change(lab / file, old, new)
    return lab


def test_a_new_command_waits_for_all_servers_and_survives_restarts(start, lab, monkeypatch):
    monkeypatch.syspath_prepend(lab.parent)
    cluster = start(3, "--data-dir", "data")
    with client_of(cluster, import_module("counting.raft_client").Client) as store:
        count = store.delete
        cluster.script = lab / "server.py"
        for n in range(3):
            await_catch_up(cluster)
            with pytest.raises(ConnectionError, match="needs an upgrade of all servers"):
                count("n")
            assert store.compare_and_set("free", None, None)
            cluster.break_down(n, "kill")()
        await_catch_up(cluster)
        assert count("n") and count("n")
        fill(cluster, dict.fromkeys("abcdef", "x" * 900_000))  # The log is compacted.
        stop(cluster, 0, empty=True)
        cluster.start(0)  # It gets a snapshot.
        await_catch_up(cluster)
        stop(cluster, 0, 1, 2)
        cluster.start(0)
        cluster.start(1)  # Both know the version of server 2 from their disks.
        assert count("n") and store.get("n") == "3"
    stop(cluster, 0)
    cluster.script = SERVER
    assert cluster.start(0).wait() == 1 and "does not know" in cluster.servers[0].err


def test_a_command_that_waits_for_a_server_does_not_hold_up_the_other_writes(
    start, lab, monkeypatch
):
    monkeypatch.syspath_prepend(lab.parent)
    cluster = start(3, script=lab / "server.py")
    cluster.servers[2].kill()  # It is still starting.
    cluster.write("k", "0")

    async def scene():
        async with client_of(cluster, import_module("counting.raft_client").AsyncClient) as store:
            for n in range(100):  # If each waited for the retries of its count, this took 200 s.
                calls = store.delete("n"), store.set("k", f"{n}")
                count, write = await asyncio.gather(*calls, return_exceptions=True)
                assert isinstance(count, ConnectionError) and "start server 2 once" in str(count)
                assert write is None

    asyncio.run(asyncio.wait_for(scene(), 60))


def count_at(cluster, lab, key):
    """Start a program that sends the command of COUNTER."""
    addresses = [f"127.0.0.1:{port}" for port in cluster.ports]
    code = f"import raft_client; raft_client.Client(*{addresses}).delete({key!r})"
    (lab / "count.py").write_text(code)
    return cluster.spawn(lab / "count.py")


def test_a_command_that_raises_ends_the_servers_until_its_code_is_mended(start, lab):
    cluster = start(3, "--data-dir", "data", script=lab / "server.py")
    cluster.write("n", "abc")
    await_catch_up(cluster)
    counting = count_at(cluster, lab, "n")
    wait_until(lambda: sum(server.running for server in cluster.servers) < 2, "the servers' end")
    counting.kill()
    for server in [server for server in cluster.servers if not server.running]:
        assert server.wait() == 1
        *traceback, exception, advice = server.err.splitlines()
        assert "    return True, str(int(old or 0) + 1)" in traceback
        assert exception == "ValueError: invalid literal for int() with base 10: 'abc'"
        assert advice.startswith("server.py: cannot apply CountEntry to the key 'n'.")
    stop(cluster, 0, 1, 2)
    change(lab / "core/commands.py", "int(old or 0)", "int(old or '0', 16)")
    for n in range(3):
        cluster.start(n)
    fill(cluster, dict.fromkeys("abcdef", "x" * 900_000))  # The log is compacted.
    await_catch_up(cluster)
    assert [cluster.value(n, "n") for n in range(3)] == [str(0xABC + 1)] * 3
    assert [server.err for server in cluster.servers] == [""] * 3


def test_a_command_that_raises_ends_a_single_server_without_a_disk(start, lab):
    cluster = start(1, script=lab / "server.py")
    cluster.write("n", "abc")
    count_at(cluster, lab, "n")
    assert cluster.servers[0].wait() == 1 and "ValueError" in cluster.servers[0].err


@pytest.mark.parametrize("answer", [(True, 1), (True, b"1"), (True, ["1"]), "1", None], ids=repr)
def test_a_command_that_answers_in_another_form_fails_and_changes_nothing(answer):
    class Odd(commands.Entry):
        def apply(self, old):
            return answer

    log = [commands.Entry(1, "n", "0"), Odd(1, "n", client_id=7, sequence=1)]
    copy = replica.Replica(replica.Saved(log=log), replica.Limits())
    with pytest.raises(commands.CommandFailed, match="cannot apply Odd to the key 'n'"):
        copy.commit(2)
    assert (copy.commit_index, copy.machine.values, copy.machine.sessions) == (1, {"n": "0"}, {})
