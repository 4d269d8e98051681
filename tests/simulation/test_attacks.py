"""The faults of a run demand no more of a cluster than `labs check` does."""

from unittest.mock import Mock

import pytest

from labtools.simulation.cluster.clients import SUSPENSION
from labtools.simulation.faults.attacks import Attacks

LANES = ["server 0", "server 1", "server 2"]


@pytest.mark.parametrize("suspended", [LANES[:0], LANES[:2], LANES[1:2], LANES[1:]], ids=str)
def test_the_leader_falls_silent_only_beside_a_server_that_was_never_suspended(suspended):
    faults, links = Mock(), Mock()
    faults.chance.pick.return_value = SUSPENSION
    faults.draw.return_value.chance.pick = lambda choices, name: choices[0]
    clients = Mock(leader=LANES[0])
    attacks = Attacks(faults, Mock(), "6", LANES, links, clients, Mock(), Mock())
    for lane in suspended:
        attacks._disturb(lane, 1, "", ("outage", 0))
    attacks.end()
    assert links.silence.called == (suspended != LANES[1:])
