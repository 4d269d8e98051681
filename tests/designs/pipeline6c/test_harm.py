"""Each bug of the pipelining server does harm, and the right server does not."""

import threading

import pytest

from labtools.common.waiting import PATIENCE, wait_until

pytestmark = pytest.mark.slow


def edit(file, old, new):
    return {"file": file, "old": old, "new": new}


# A reply that a test holds back must not expire on a slow machine.
PATIENT_CALLS = edit("peers.py", "CALL_TIMEOUT = 2.0", "CALL_TIMEOUT = 600.0")


class Follower:
    """A right peer whose timer never runs out. Only server 0 calls it."""

    def __init__(self):
        self.lock = threading.Lock()
        self.term = 0
        self.log = []

    def has(self, key):
        return any(entry.key == key for entry in self.log)

    def term_at(self, index):
        return self.log[index - 1].term if 0 < index <= len(self.log) else 0

    def answer(self, rpc, request):
        with self.lock:
            self.term = max(self.term, request.term)
            is_current = request.term == self.term
            if rpc == "AppendEntries":
                return {"term": self.term, "success": is_current and self.append(request)}
            own_end = (self.term_at(len(self.log)), len(self.log))
            is_up_to_date = (request.last_log_term, request.last_log_index) >= own_end
            return {"term": self.term, "result": is_current and is_up_to_date}

    def append(self, request):
        if self.term_at(request.prev_log_index) != request.prev_log_term:
            return False
        for index, entry in enumerate(request.entries, request.prev_log_index + 1):
            if self.term_at(index) != entry.term:
                self.log[index - 1 :] = [entry]
        return True


def reach_only(cluster, peer_id):
    """Cut every link but that to a peer with an empty log, and return this peer."""
    follower = Follower()
    cluster.answer = lambda peer, rpc, request: (
        follower.answer(rpc, request) if peer == peer_id else None
    )
    return follower


def write(cluster, key, value):
    """Retry until server 0 leads and has committed the write."""
    assert wait_until(lambda: cluster.call("SetVal", key=key, value=value).success)


def test_counting_a_queued_entry_loses_a_write(does_harm):
    stalled_disk = edit(
        "wal.py",
        "            self.write_group(group)\n",
        '            if b"doomed" in b"".join(group):\n'
        "                threading.Event().wait()\n"
        "            self.write_group(group)\n",
    )

    def loses_a_write(cluster):
        reach_only(cluster, 1)
        write(cluster, "x", "old")
        if not cluster.call("SetVal", key="x", value="doomed").success:
            return False
        cluster.kill()
        reach_only(cluster, 2)
        cluster.start()
        assert wait_until(lambda: cluster.call("GetVal", key="x").confirmed)
        return cluster.call("GetVal", key="x").value == "old"

    does_harm("leader-counts-queued-entry", loses_a_write, edits=[stalled_disk])


def test_a_late_heartbeat_reply_commits_what_no_follower_has(does_harm):
    def acknowledges_a_single_copy(cluster):
        follower = reach_only(cluster, 1)
        write(cluster, "x", "1")
        heartbeat_is_held = threading.Event()
        entry_is_sent = threading.Event()

        def answer(peer, rpc, request):
            if peer != 1:
                return None
            if any(entry.key == "y" for entry in request.entries):
                entry_is_sent.set()
            if entry_is_sent.is_set():
                cluster.hold(lambda: False)  # From here on, requests vanish without an error.
                return None
            reply = follower.answer(rpc, request)
            if not heartbeat_is_held.is_set():
                heartbeat_is_held.set()
                cluster.hold(entry_is_sent.is_set)
            return reply

        cluster.answer = answer
        assert heartbeat_is_held.wait(PATIENCE)
        reply = cluster.call("SetVal", key="y", value="2")
        return reply.success and not follower.has("y")

    does_harm("reply-confirms-whole-window", acknowledges_a_single_copy, edits=[PATIENT_CALLS])


def test_a_torn_record_keeps_the_server_down(does_harm):
    power_cut = edit(
        "wal.py",
        "            self.write_group(group)\n",
        '            if b"doomed" in group[0]:\n'
        "                self.file.write(frame(group[0])[:-3])\n"
        "                self.file.flush()\n"
        "                os._exit(1)\n"
        "            self.write_group(group)\n",
    )

    def cannot_restart(cluster):
        reach_only(cluster, 1)
        write(cluster, "x", "1")
        torn_write = cluster.begin("SetVal", key="x", value="doomed")
        assert wait_until(lambda: not cluster.server.running)
        torn_write.cancel()
        cluster.start()
        probe = cluster.begin("GetLeader")
        assert wait_until(lambda: probe.done() or not cluster.server.running)
        probe.cancel()
        return not cluster.server.running

    does_harm("torn-record-stops-start", cannot_restart, edits=[power_cut])


def test_an_old_reply_confirms_a_stale_read(does_harm):
    mark_the_read = edit(
        "pipeline.py",
        "        self.read_round += 1\n",
        '        self.read_round += 1\n        open("read-has-arrived", "w").close()\n',
    )

    def confirms_a_stale_value(cluster):
        follower = reach_only(cluster, 1)
        write(cluster, "x", "old")
        link_is_cut = threading.Event()

        def answer(peer, rpc, request):
            if peer != 1 or link_is_cut.is_set():
                return None
            reply = follower.answer(rpc, request)
            link_is_cut.set()
            cluster.hold((cluster.folder / "read-has-arrived").exists)
            return reply

        cluster.answer = answer
        assert link_is_cut.wait(PATIENCE)
        # Unseen by server 0, the others now elect server 1, and a client sets x to "new" there.
        reply = cluster.call("GetVal", key="x")
        return reply.confirmed and reply.value == "old"

    does_harm(
        "old-reply-confirms-read", confirms_a_stale_value, edits=[PATIENT_CALLS, mark_the_read]
    )
