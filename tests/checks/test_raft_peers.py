"""What the checks of Raft take for a right request, and for a reason to confirm a read."""

from types import SimpleNamespace
from unittest import mock

import pytest

from labtools.checks.lab06.driver.link import PeerCall
from labtools.checks.lab06.driver.peers import Peers
from labtools.checks.lab06c.reads import _backs
from labtools.rules.specs.lab6 import AppendEntries, Entry

READ = SimpleNamespace(called=2, returned=5)


@pytest.mark.parametrize(("previous", "fits"), [(-1, False), (0, True), (1, True), (2, False)])
def test_a_fake_peer_accepts_only_a_previous_index_that_its_log_has(previous, fits):
    replies = []
    request = AppendEntries(1, 1, previous, 1, (Entry(1, "x", "1"),))
    link = mock.Mock(now=lambda: 0.0)
    link.receive.side_effect = [PeerCall(0.0, 9.0, 0, request, replies.append), None]
    peers = Peers(link, False, lambda call, reply: None)
    peers.logs[0] = (Entry(1),)
    peers.serve(lambda: replies, 1)
    assert [reply.result for reply in replies] == [fits]


@pytest.mark.parametrize(
    ("began", "delivered", "returned", "entries", "is_reason"),
    [
        (3, 3.5, 4, [], True),
        (1, 3.5, 4, [], False),
        (3, 3.5, 0, [], False),
        (3, 3.5, 0, ["the read"], True),
        (3, 0, 0, ["the read"], False),
        (1, 3.5, 0, ["an earlier write"], False),
    ],
)
def test_a_read_is_backed_by_a_new_reply_or_by_a_new_entry_that_a_peer_has_got(
    began, delivered, returned, entries, is_reason
):
    call = SimpleNamespace(began=began, delivered=delivered, returned=returned)
    call.method = SimpleNamespace(name="AppendEntries")
    call.request = SimpleNamespace(entries=entries)
    assert _backs(call, READ) == is_reason
