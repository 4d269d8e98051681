"""When lab 6's library waits for further writes, so that its threads share one request."""

import asyncio
from types import SimpleNamespace

import pytest

from lab06_raft.raft_client import gathering
from labtools.clients import raft_client
from tests.benchmarks.callers import in_threads
from tests.support.relays import TcpRelay

REQUEST = 60.0  # s that a request has taken; no test waits for so long


@pytest.fixture
def clock(monkeypatch):
    """Return a clock that is set by hand. By it, a wait may be as long as a request."""
    clock = SimpleNamespace(now=0.0)
    monkeypatch.setattr(gathering, "_LONGEST_WAIT", REQUEST)
    monkeypatch.setattr(gathering, "time", SimpleNamespace(monotonic=lambda: clock.now))
    return clock


def after_rounds(clock, rounds, answered=3, queued=0, pause=REQUEST / 3):
    """Return a Gathering whose callers have come back so often, each time after a pause."""
    state = gathering.Gathering()
    for _ in range(rounds):
        state.note_commit(answered, queued, REQUEST)
        clock.now += pause
        for _ in range(answered):
            state.note_write()
    return state


def waits_for(state, answered, queued=0):
    """Return how many writes must come after a commit until the next request goes out."""

    async def scene():
        state.note_commit(answered, queued, REQUEST)
        wait = asyncio.create_task(state.wait())
        for writes in range(answered + 1):
            for _ in range(3):
                await asyncio.sleep(0)
            if wait.done():
                return writes
            state.note_write()

    return asyncio.run(scene())


@pytest.mark.parametrize("answered, queued", [(3, 0), (1, 1), (8, 8)])
def test_callers_that_keep_coming_back_at_once_are_waited_for(clock, answered, queued):
    assert waits_for(after_rounds(clock, 7, answered, queued), answered, queued) == answered


def test_callers_are_not_waited_for_before_they_have_come_back_several_times(clock):
    assert waits_for(after_rounds(clock, 6), 3) == 0


def test_callers_that_pause_for_longer_than_a_request_takes_are_not_waited_for(clock):
    assert waits_for(after_rounds(clock, 10, pause=REQUEST + 1), 3) == 0


def test_a_lone_caller_does_not_wait_even_after_many_callers(clock):
    assert waits_for(after_rounds(clock, 10), 1) == 0


def test_a_lone_caller_does_not_wait_for_one_that_joins_it_once(clock):
    assert waits_for(after_rounds(clock, 10, answered=1), 1, queued=1) == 0


def test_a_caller_that_stays_away_is_waited_for_only_once_and_not_for_long(clock):
    state = after_rounds(clock, 10)
    state.note_commit(3, 0, 0.001)
    state.note_write()
    asyncio.run(asyncio.wait_for(state.wait(), 20))
    assert waits_for(state, 2) == 0


def test_callers_that_came_back_at_once_are_not_waited_for_long_after_a_slow_request(clock):
    state = after_rounds(clock, 10, pause=0.001)
    state.note_commit(3, 0, REQUEST)
    clock.now += 0.003
    with pytest.raises(StopIteration):  # It awaits nothing.
        state.wait().send(None)


def test_callers_that_pause_long_are_not_waited_for_however_slow_the_requests(clock, monkeypatch):
    monkeypatch.setattr(gathering, "_LONGEST_WAIT", 0.015)
    assert waits_for(after_rounds(clock, 10, pause=0.02), 3) == 0


def test_no_caller_is_waited_for_if_each_write_fills_a_request(one, monkeypatch):
    expected = []
    monkeypatch.setattr(
        raft_client.gathering.Gathering,
        "note_commit",
        lambda self, answered, queued, seconds: expected.append(answered),
    )
    with raft_client.Client(f"127.0.0.1:{one.ports[0]}") as client:
        in_threads(lambda number: client.set(f"large {number}", "x" * 40_000), range(4))
    assert expected == [0] * 4


def test_the_threads_of_a_client_come_to_share_each_request(one, monkeypatch):
    session = raft_client.session.Session
    commit = session._commit
    sizes = []

    def note_size(self, reply):
        sizes.append(len(self._sent))
        commit(self, reply)

    def write_often(number):
        for value in range(20):
            client.set(f"thread {number}", str(value))

    monkeypatch.setattr(session, "_commit", note_size)
    # A busy machine may hold up a thread for longer than the limits that suit an idle one.
    monkeypatch.setattr(raft_client.gathering, "_LONGEST_WAIT", REQUEST)
    monkeypatch.setattr(raft_client.gathering, "_MARGIN", 1000)
    # The link makes a request take far longer than a thread needs to come back.
    with (
        TcpRelay(one.ports[0], delay=0.05) as link,
        raft_client.Client(f"127.0.0.1:{link.port}") as client,
    ):
        in_threads(write_often, range(8))
        assert client.list("thread") == {f"thread {number}": "19" for number in range(8)}
    assert sizes.count(8) >= 5, sizes
