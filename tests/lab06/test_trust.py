"""Lab 6, the core: which process counts as which peer."""

import pytest

from labtools.catalog import ROOT
from tests.lab06.cluster import messages
from tests.lab06.core import leader, server
from tests.support.harness import load

rules = load(ROOT / "lab06_raft/network/trust.py")
Verdict, name_of = rules.Verdict, rules.name_of

OWN, FIRST, SECOND, STRANGER = 100, 101, 102, 999  # processes; the first three are servers 0 to 2
ADDRESSES = {member: f"host:{member}" for member in range(3)}


def status(member=2, **fields):
    usual = {"id": member, "process": OWN + member, "addresses": ADDRESSES, "names_sender": True}
    return messages.StatusReply(**usual | fields)


def with_partner_1(raft=None):
    trust = rules.Trust(raft or server(), OWN)
    trust.note_status(1, status(1, peer_process=OWN), 0.0)
    return trust


def verdict_after(*replies):
    trust = with_partner_1()
    for reply in replies:
        trust.note_status(2, reply, 0.0)
    return trust.findings[2].verdict


@pytest.mark.parametrize(
    "reply, verdict",
    [
        (status(peer_process=OWN), Verdict.PARTNER),
        (status(1, peer_process=OWN), Verdict.WRONG_ID),
        (status(peer_process=STRANGER), Verdict.FOREIGN),
        (status(peer_is_unreachable=True), Verdict.ONE_WAY),
        (status(peer_is_unreachable=True, partners={1: FIRST}), Verdict.ONE_WAY),
        (status(peer_is_unreachable=True, partners={1: STRANGER}), Verdict.FOREIGN),
        (status(partners={1: STRANGER}), Verdict.UNPROVEN),  # It is slow, and may be out of date.
        (status(process=0, names_sender=False), Verdict.PLAIN),
        (status(1, process=0, names_sender=False), Verdict.WRONG_ID),
        (messages.StatusReply(), Verdict.PLAIN),
    ],
)
def test_a_peer_is_judged_by_its_id_and_by_the_processes_that_it_reaches(reply, verdict):
    assert verdict_after(reply) is verdict


@pytest.mark.parametrize(
    "later, verdict",
    [
        (status(peer_is_unreachable=True), Verdict.FOREIGN),
        (status(), Verdict.FOREIGN),
        (status(peer_process=OWN), Verdict.PARTNER),
        (status(peer_is_unreachable=True, process=SECOND + 1), Verdict.ONE_WAY),
    ],
)
def test_a_foreign_process_stays_so_until_it_proves_the_opposite(later, verdict):
    assert verdict_after(status(peer_process=STRANGER), later) is verdict


def test_a_peer_that_cannot_call_back_is_checked_again_when_there_is_a_new_partner():
    trust = rules.Trust(server(), OWN)
    trust.note_status(2, status(peer_is_unreachable=True, partners={1: STRANGER}), 0.0)
    assert trust.findings[2].counts
    trust.note_status(1, status(1, peer_process=OWN), 0.0)
    assert not trust.findings[2].counts


def test_a_peer_that_fails_the_check_s_call_counts_only_if_it_has_never_told_a_process():
    trust = with_partner_1()
    for peer_id in 1, 2:
        trust.note_declined(peer_id)
    assert [finding.counts for finding in trust.findings.values()] == [False, True]


def test_a_request_counts_only_at_its_addressee():
    trust = with_partner_1()
    assert all(map(trust.is_own, [name_of(0, OWN), name_of(0, 0), b""]))
    assert not any(map(trust.is_own, [name_of(0, STRANGER), name_of(1, OWN), name_of(1, 0)]))


def test_a_request_does_not_count_from_a_foreign_process_or_a_partner_s_double():
    trust = with_partner_1()
    assert trust.admits(1, name_of(1, FIRST)) and trust.admits(1, b"")
    assert not trust.admits(1, name_of(1, STRANGER))
    assert trust.admits(2, name_of(2, SECOND))  # It may be behind a firewall.
    trust.note_status(2, status(peer_process=STRANGER), 0.0)
    trust.doubt(2)
    assert not trust.admits(2, name_of(2, SECOND))


def test_a_reply_must_name_the_addressee_unless_that_is_too_old():
    trust = with_partner_1()
    addressee = name_of(1, FIRST)
    assert trust.is_reply_of(1, addressee, addressee)
    for sender in name_of(1, STRANGER), name_of(2, FIRST), b"":
        assert not trust.is_reply_of(1, addressee, sender)
    trust.note_status(1, messages.StatusReply(), 0.0)
    assert trust.is_reply_of(1, name_of(1, 0), b"")


def uncallable(raft, now=0.0, trust=None, **fields):
    """Return the trust of a server whose two peers call each other, but not it."""
    trust = trust or rules.Trust(raft, OWN)
    for member, other in (1, 2), (2, 1):
        usual = {"peer_is_unreachable": True, "partners": {other: OWN + other}}
        trust.note_status(member, status(member, **usual | fields), now)
    return trust


@pytest.mark.parametrize(
    "fields, stands_back",
    [
        ({}, True),
        ({"partners": {}}, False),
        ({"recovering": True}, False),
        ({"peer_is_unreachable": False}, False),  # They are only slow.
    ],
)
def test_a_server_that_cannot_be_called_stands_back_if_others_can_lead(fields, stands_back):
    assert uncallable(server(), **fields).should_stand_back() == stands_back


def test_a_server_that_a_majority_can_call_does_not_stand_back():
    trust = uncallable(server())
    trust.note_status(1, status(1, peer_process=OWN, partners={2: SECOND}), 0.0)
    assert not trust.should_stand_back()


def test_a_leader_stands_back_only_if_it_still_cannot_be_called_a_second_later():
    raft, _ = leader()
    trust = uncallable(raft)
    assert not trust.should_stand_back()
    assert uncallable(raft, rules.LASTING, trust).should_stand_back()


def check(term=3, member=1, process=FIRST):
    return messages.StatusRequest(peer_id=member, process=process, leader_term=term)


@pytest.mark.parametrize(
    "request_, restarts",
    [
        (check(), True),
        (check(term=4), True),
        (check(member=2, process=SECOND), True),  # This server has not checked that peer yet.
        (check(term=2), False),
        (check(term=0), False),
        (check(process=STRANGER), False),
        (check(member=9), False),
    ],
)
def test_only_the_check_of_a_peer_that_leads_restarts_the_election_timer(request_, restarts):
    assert with_partner_1(server(term=3)).is_leaders(request_) == restarts


def test_a_check_without_a_term_restarts_no_timer_in_term_0():
    assert not with_partner_1().is_leaders(check(term=0))
