"""The actions of lab 6's live page, with a stub in place of the server."""

from concurrent.futures import ThreadPoolExecutor
from threading import Barrier
from unittest.mock import MagicMock

import grpc
import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import PATIENCE
from tests.support.harness import load

watch = load(ROOT / "lab06_raft/watch.py")
WRITE = {"server": 0, "key": "k", "value": "1"}
DONE = watch.messages.SetValReply(success=True)


class LostPacket(grpc.RpcError):
    def code(self):
        return grpc.StatusCode.UNAVAILABLE

    def details(self):
        return "failed to connect to all addresses; last error: Timeout occurred"


@pytest.fixture
def stub(monkeypatch):
    stub = MagicMock()
    monkeypatch.setattr(watch.rpc, "open_channel", MagicMock())
    monkeypatch.setattr(watch.services, "RaftStub", lambda channel: stub)
    monkeypatch.setattr(watch, "SETVAL_TIMEOUT", PATIENCE)
    return stub


@pytest.fixture
def actions():
    return watch.Actions({0: "127.0.0.1:1"})


def test_a_command_is_sent_again_if_the_first_attempt_to_connect_fails(stub, actions):
    stub.SetVal.side_effect = [LostPacket(), DONE]
    assert actions.setval(WRITE) == {"success": True}
    first, second = stub.SetVal.call_args_list
    assert first.args == second.args  # In the same session, it is done only once.


def test_a_command_that_waits_for_its_server_delays_no_other_page(stub, actions):
    both_are_sent = Barrier(2, timeout=PATIENCE)

    def answer_both(request, timeout):
        both_are_sent.wait()
        return DONE

    stub.SetVal.side_effect = answer_both
    with ThreadPoolExecutor(2) as pages:
        assert list(pages.map(actions.setval, [WRITE, WRITE])) == [{"success": True}] * 2
