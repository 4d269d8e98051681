"""Raft servers with asyncio: their bugs are found, shown and repeated, as those of threads are."""

import re

import pytest

from tests.simulation.planted import (
    REPEATABLY,
    UNTIL_FOUND,
    add_prints,
    options_in,
    simulate,
    story,
    with_asyncio,
)

pytestmark = pytest.mark.slow
VOTE = "        if is_granted:\n"
OBSERVE = "        if term <= self.current_term:\n"
ELECT = "            self.start_election()\n"
REFUSE = "        if request.term < self.current_term:\n"
RESET = "    raft.reset_timer()\n"
LOCK = (
    "election.py",
    "        self.tasks = set()\n",
    "        self.tasks = set()\n        self.lock = asyncio.Lock()\n",
)


def before(line, new):
    return "election.py", line, f"{new}\n{line}"


def test_a_check_before_an_await_is_found_and_shown_and_repeats_with_prints(tmp_path):
    folder = with_asyncio(tmp_path, "6", before(VOTE, "        await asyncio.sleep(0)"))
    found = simulate(folder, *REPEATABLY)
    assert found.stdout.startswith("FAIL  A server votes once in a term (R4 of lab 6), after ")
    table = r"Two tasks of .*self.voted_for in .*await asyncio.sleep\(0\)[^\n]*\n +\(awaits\)\n"
    assert re.search(rf"{table}(.*\d+  self.voted_for = candidate ){{2}}", found.stdout, re.S)

    add_prints(folder / "server.py")
    again = simulate(folder, *options_in(found.stdout))
    assert again.returncode == 1
    assert story(again.stdout)[-3:] == story(found.stdout)[-3:]


BUGS = {
    "late vote": (
        "6",
        [("election.py", "reply if request.term == self.current_term else None", "reply")],
        "Only a majority of its own term makes a leader",
    ),
    "check before to_thread": (
        "6",
        [before(VOTE, "        await asyncio.to_thread(str, self.current_term)")],
        r"A server votes once.*Two tasks.*\(awaits\)",
    ),
    "exception in a task that is then cancelled": (
        "6",
        [before(ELECT, "            self.peers[self.id]")],
        r"> +0\.\d+ s  server \d raises KeyError in the task run_timer",
    ),
    "exception in a handler": (
        "6",
        [before(VOTE, "        self.peers[self.id]")],
        r"raises KeyError in RequestVote from server \d.*self.peers\[self.id\]",
    ),
    "exception in a callback": (
        "6",
        [("election.py", "(self.tasks.discard)", "(lambda task: self.tasks.remove(self.timer))")],
        r"raises KeyError in the event loop",
    ),
    "task that waits for its own lock": (
        "6",
        [
            LOCK,
            before(ELECT, "            async with self.lock, self.lock:\n                pass"),
        ],
        r"No deadlock.*a task waits for itself.*The task run_timer in server \d waits for a lock",
    ),
    "lock that is kept": (
        "6",
        [
            LOCK,
            before(REFUSE, "        async with self.lock:\n            pass"),
            before(RESET, "    if my_id == 0:\n        raft.spawn(raft.lock.acquire())"),
        ],
        r"No deadlock.*a task has ended without releasing a lock.*AppendEntries from server",
    ),
    "loop without an await": (
        "6",
        [before(OBSERVE, "        while term == 2:\n            pass")],
        r"Every loop ends.*waits for the event loop.*while term == 2",
    ),
    "blocking call": (
        "6",
        [before(OBSERVE, "        if term == 2:\n            input()")],
        r"No deadlock.*keeps the event loop while it waits.*input\(\)",
    ),
    "missing await": (
        "6",
        [
            (
                "election.py",
                "self.spawn(self.request_vote(peer, request))",
                "self.request_vote(peer, request)",
            )
        ],
        r"Python warns at server.py:\d+: coroutine 'Server.request_vote' was never awaited",
    ),
    "write that a later leader has replaced": (
        "6b",
        [("replication.py", " and self.log[index].term == entry.term", "")],
        "A write that has returned True is committed",
    ),
    "reply before the save": (
        "6c",
        [
            (
                "storage.py",
                "            await self.save()\n",
                "            self.spawn(self.save())\n",
            )
        ],
        "is killed|are killed|loses? (its|their) power",
    ),
}


@pytest.mark.parametrize("bug", BUGS)
def test_a_bug_is_shown_on_one_screen_and_repeats(tmp_path, bug):
    lab, edits, shown = BUGS[bug]
    with_asyncio(tmp_path, lab, *edits)
    found = simulate("lab", *UNTIL_FOUND, cwd=tmp_path)
    rows = found.stdout.splitlines()
    assert found.returncode == 1, found.stderr
    assert re.search(shown, found.stdout, re.DOTALL), found.stdout
    assert len(rows) <= 40 and max(map(len, rows)) <= 100
    again = simulate("lab", *options_in(found.stdout), cwd=tmp_path)
    assert story(again.stdout) == story(found.stdout)


def test_the_page_steps_through_an_election_and_a_write(step, tmp_path):
    run = step(with_asyncio(tmp_path, "6c"))
    run.time_out(1)
    assert run.roles() == ["follower 0", "candidate 1", "follower 0"]
    assert re.search(r"server 1 current_term 0 → 1 election.py:\d+", run.text("changes"))
    run.deliver_all()
    assert run.roles() == ["follower 1", "leader 1", "follower 1"]
    assert run.call(1, "SetVal", key="x", value="1", client_id="1", sequence="1").endswith("…")
    before_commit = run.snapshot()
    run.perform([("time out", 1), ("deliver all",)])
    assert run.do("view")["reply"].endswith("success=True")

    after_commit = run.snapshot()
    run.do("go", index=before_commit[-1])
    run.perform([("time out", 1), ("deliver all",)])
    assert run.snapshot() == after_commit


def test_a_breakpoint_stops_in_a_coroutine(tmp_path):
    folder = with_asyncio(tmp_path, "6", before(ELECT, "            breakpoint()"))
    typed = "p self.state\nq\n"
    done = simulate(folder, "--seed", 1, "--faults", "none", typed=typed)
    assert re.search(r"Breakpoint in server \d.*run_timer.*'follower'", done.stdout, re.DOTALL)
