"""Lab 4's server on a system that sometimes allows no further thread."""

import random
import threading
from unittest import mock

import grpc
import pytest

from labtools.catalog import ROOT
from tests.support.harness import load

threads = load(ROOT / "lab04_grpc/network/threads.py")


@pytest.mark.parametrize("seed", range(10))
def test_each_call_begins_at_once_or_is_refused_and_only_for_want_of_a_thread(monkeypatch, seed):
    chance = random.Random(seed)
    monkeypatch.setattr(threads, "_MAX_IDLE", 3)
    pool = threads.Threads()
    start = threading.Thread.start
    open_calls = []

    def serve(begun, may_end):
        begun.set()
        assert may_end.wait(20)

    for _ in range(40):
        is_exhausted = chance.random() < 0.4
        fail = mock.Mock(side_effect=RuntimeError("can't start new thread"))
        monkeypatch.setattr(threading.Thread, "start", fail if is_exhausted else start)
        method = pool.intercept_service(lambda call: serve, None)
        if method is serve:
            begun, may_end = threading.Event(), threading.Event()
            open_calls.append((may_end, pool.submit(serve, begun, may_end)))
            assert begun.wait(20)
        else:
            context = mock.Mock()
            pool.submit(method.stream_stream, iter([]), context).result(20)
            assert is_exhausted
            assert context.abort.call_args.args[0] == grpc.StatusCode.RESOURCE_EXHAUSTED
        while open_calls and chance.random() < 0.4:
            may_end, call = open_calls.pop(chance.randrange(len(open_calls)))
            may_end.set()
            call.result(20)
    for may_end, call in open_calls:
        may_end.set()
        call.result(20)
