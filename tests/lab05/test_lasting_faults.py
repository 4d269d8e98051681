"""Lab 5 in virtual time: calls that reach the wrong node or none, and faults that stay."""

import pytest

from tests.lab05.sim import member, membership, messages
from tests.lab05.sim.scenarios import run, scenario
from tests.lab05.test_simulation import assert_all_are, outcome_of, settled_ring
from tests.support.seeds import seeds

# The scenarios, and how a ring fails in each if it trusts every address.
FINDINGS = {
    "misdelivered calls": "two own an id",
    "swapped addresses": "have swapped their addresses",
    "nodes that take no calls": "cannot be called",
}


@pytest.mark.parametrize("name", [*FINDINGS, "firewalls"])
@pytest.mark.parametrize("seed", seeds(8))
def test_a_ring_keeps_its_keys_and_goes_on_whatever_its_addresses_lead_to(seed, name):
    scenario(name, seed)


@pytest.mark.slow
@pytest.mark.parametrize("name", FINDINGS)
def test_nodes_that_trust_every_address_fail_in_these_scenarios(monkeypatch, capsys, name):
    def grant_to_any(place, request, grant=member.Place.grant_lease):
        return grant(place, request._replace(addressee=place.address))

    monkeypatch.setattr(member.Place, "grant_lease", grant_to_any)
    monkeypatch.setattr(member.Member, "_signed", lambda node, reply: reply)
    monkeypatch.setattr(membership.CallChecks, "tick", lambda checks: None)
    run([name], range(5))
    assert FINDINGS[name] in capsys.readouterr().out


@pytest.fixture
def ring():
    """A ring of six in which each id has a key."""
    ring = settled_ring(0, 6)
    for key in ring.key_of.values():
        assert outcome_of(ring, ring.nodes()[0].rules.operate(messages.Kind.SAVE, key, "text"))
    yield ring
    ring.close()


def in_order(ring):
    return sorted(ring.nodes(), key=lambda process: process.rules.place.id)


def stays_unchanged(ring):
    view = ring.registry.rules.view
    ring.run(ring.sim.now + 60)
    return ring.registry.rules.view == view


def test_a_node_that_cannot_be_called_is_dropped_says_why_and_comes_back(ring):
    victim, *others = ring.nodes()
    lines = []
    victim.rules.report = lines.append
    ring.firewalled.add(victim.address)
    ring.run(ring.sim.now + 15)
    assert len(ring.registry.rules.view.members) == 5
    assert_all_are(ring, "text", others[0])
    ring.run(ring.sim.now + 30)
    assert len(lines) == 1 and f"does not answer at {victim.address}" in lines[0]
    ring.firewalled.clear()
    ring.run(ring.sim.now + 10)
    assert ring.is_whole()


def test_a_node_stays_if_only_the_registry_cannot_call_it(ring):
    ring.detours[ring.registry.address, ring.nodes()[0].address] = "nowhere"
    assert stays_unchanged(ring)


def test_all_nodes_stay_if_the_registry_can_call_none(ring):
    for process in ring.nodes():
        ring.detours[ring.registry.address, process.address] = "nowhere"
    assert stays_unchanged(ring)


def test_a_node_stays_if_it_takes_connections_but_answers_no_call_in_time(ring):
    slow = ring.nodes()[0]

    async def answer_late(*call, answer=slow.answer):
        await slow.sleep(10)
        await answer(*call)

    slow.answer = answer_late
    assert stays_unchanged(ring)


@pytest.mark.parametrize("pause", [0, 3, 20])
def test_the_last_copy_of_a_key_is_not_dropped_because_it_cannot_be_called(ring, pause):
    """The outage is longer than a dropped node keeps its keys."""
    nodes = in_order(ring)
    for victim in nodes[:3]:
        ring.firewalled.add(victim.address)
        ring.run(ring.sim.now + pause)
    ring.run(ring.sim.now + 320)
    ring.firewalled.clear()
    ring.end_faults(peace=5)
    assert_all_are(ring, "text", nodes[-1])
