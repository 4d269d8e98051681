"""Lab 6, what the live page makes of the servers' reports: pairs, losses, states and words."""

import pytest

from labtools.catalog import ROOT
from tests.support.harness import load

Timeline = load(ROOT / "lab06_raft/page/timeline.py").Timeline


def state(time, role="follower", term=1, voted_for=None, **more):
    return {"time": time, "role": role, "term": term, "voted_for": voted_for} | {
        "suspended": False,
        **more,
    }


def record(time, sender, to, received, kind="AppendEntriesRequest", term=1, entries=0):
    return {"time": time, "received": received, "kind": kind, "from": sender, "to": to} | {
        "term": term,
        "entries": entries,
        "success": False,
    }


def event_after(*reports, now=2.0):
    """Return the event after these reports: (server, states, traffic)."""
    timeline = Timeline(dict.fromkeys(range(2), ""), now)
    for server, states, traffic in reports:
        timeline.report(server, states, traffic, now)
    return timeline.event(now)


def pairs(event):
    return [(message["sent"], message["received"]) for message in event["messages"]]


# --- Messages ---


def test_a_receipt_belongs_to_the_latest_sending_before_it():
    sent = [record(time, 0, 1, False) for time in (1.50, 1.60, 1.70)]
    received = [record(1.65, 0, 1, True)]
    event = event_after((1, [state(1.8)], received), (0, [state(1.8)], sent), now=2.0)
    assert pairs(event) == [(1.60, 1.65)]


@pytest.mark.parametrize(
    "other",
    [
        {"kind": "RequestVoteRequest"},
        {"term": 2},
        {"entries": 1},
        {"sender": 1, "to": 0},
    ],
    ids=str,
)
def test_messages_that_differ_are_no_pair(other):
    sent, received = [record(1.0, 0, 1, False)], [record(1.1, **{"sender": 0, "to": 1} | other,
                                                         received=True)]  # fmt: skip
    event = event_after((0, [state(1.0)], sent), (1, [state(1.0)], received))
    assert sorted(pairs(event), key=str) == [(1.0, None), (None, 1.1)]


def test_a_receipt_waits_for_the_report_of_its_sending():
    timeline = Timeline({0: "", 1: ""}, 1.0)
    timeline.report(1, [state(1.0)], [record(1.0, 0, 1, True)], 1.0)
    timeline.report(0, [state(1.0)], [record(0.8, 0, 1, False)], 1.0)  # an earlier one, lost
    assert pairs(timeline.event(1.05)) == []
    timeline.report(0, [state(1.1)], [record(0.999, 0, 1, False)], 1.1)
    assert pairs(timeline.event(1.2)) == [(0.999, 1.0)]
    assert pairs(timeline.event(1.5)) == [(0.8, None)]


def test_each_message_is_reported_once():
    timeline = Timeline({0: "", 1: ""}, 1.0)
    sent = [record(time, 0, 1, False) for time in (1.0, 1.1)]
    timeline.report(0, [state(1.1)], sent, 1.1)
    timeline.report(1, [state(1.1)], [record(1.01, 0, 1, True)], 1.1)
    found = [pairs(timeline.event(now)) for now in (1.2, 1.3, 1.8, 1.9)]
    assert found == [[(1.0, 1.01)], [], [(1.1, None)], []]


def test_a_receipt_whose_sender_is_gone_is_reported_without_its_sending():
    timeline = Timeline({0: "", 1: ""}, 1.0)
    timeline.report(1, [state(1.0)], [record(1.0, 0, 1, True)], 1.0)
    assert pairs(timeline.event(1.25)) == []
    assert pairs(timeline.event(1.35)) == [(None, 1.0)]
    assert not timeline._received and not timeline._sent


def test_an_event_has_a_bounded_number_of_messages_and_counts_the_others():
    sent = [record(1.0, 0, 1, False, term=term) for term in range(1000)]
    event = event_after((0, [state(1.0)], sent))
    assert (len(event["messages"]), event["left_out"]) == (300, 700)


# --- Servers ---


def statuses(timeline, now):
    return [server["status"] for server in timeline.event(now)["servers"]]


def test_a_server_counts_as_silent_after_a_third_of_a_second_without_a_report():
    timeline = Timeline({0: "", 1: ""}, 1.0)
    assert statuses(timeline, 1.1) == ["unknown", "unknown"]
    timeline.report(0, [state(1.2)], [], 1.2)
    assert statuses(timeline, 1.25) == ["", "unknown"]
    event = timeline.event(1.55)
    assert [server["status"] for server in event["servers"]] == ["no answer", "no answer"]
    assert event["marks"][:1] == [
        {"server": 0, "time": 1.2, "status": "no answer", "role": "follower", "term": 1}
    ]
    assert event["notes"][-1] == {"time": 1.2, "text": "Server 0 does not answer"}
    timeline.report(0, [state(1.6)], [], 1.6)
    assert timeline.event(1.6)["notes"][0]["text"] == "Server 0 is back: follower in term 1"


def test_a_server_whose_address_refuses_is_not_running_and_starts_anew():
    timeline = Timeline({0: ""}, 1.0)
    timeline.report(0, [state(1.0, "leader", 7)], [], 1.0)
    timeline.gone(0)
    assert statuses(timeline, 1.01) == ["not running"]
    timeline.report(0, [state(1.1, term=0)], [], 1.1)
    texts = [note["text"] for note in timeline.event(1.1)["notes"]]
    assert texts == ["Server 0 has started again: follower in term 0"]


def test_a_suspended_server_does_not_count_as_silent():
    timeline = Timeline({0: ""}, 1.0)
    timeline.report(0, [state(1.0, suspended=True)], [], 1.0)
    event = timeline.event(1.1)
    assert event["servers"][0]["status"] == "suspended"
    assert event["notes"][0]["text"] == "Server 0 is suspended"


@pytest.mark.parametrize(
    "traffic, status",
    [
        ([record(1.0, 1, 0, True), record(1.0, 0, 1, False)], "cut off"),
        ([record(1.0, 0, 1, False), record(1.0, 1, 0, True)], ""),  # its last message was answered
        ([], ""),
    ],
)
def test_a_server_that_sends_and_hears_nothing_is_cut_off(traffic, status):
    timeline = Timeline({0: ""}, 1.0)
    timeline.report(0, [state(1.0)], traffic, 1.0)
    for now in (1.2, 1.4, 1.6, 1.8):
        timeline.report(0, [state(now)], [], now)
        found = statuses(timeline, now)
    assert found == [status]


def test_a_server_that_hears_others_between_its_own_messages_is_not_cut_off():
    timeline = Timeline({0: ""}, 1.0)
    for now in (1.1, 1.3, 1.5, 1.7, 1.9):
        timeline.report(0, [state(now)], [record(now, 1, 0, True), record(now, 0, 1, False)], now)
        assert statuses(timeline, now) == [""]
        timeline.report(0, [state(now)], [], now + 0.1)
        assert statuses(timeline, now + 0.1) == [""]


def test_a_server_that_comes_back_from_a_suspension_is_not_cut_off_at_once():
    timeline = Timeline({0: ""}, 1.0)
    timeline.report(0, [state(1.0, suspended=True)], [record(1.0, 0, 1, False)], 1.0)
    for now in (1.2, 1.4, 1.6, 1.8):
        timeline.report(0, [state(now, suspended=True)], [], now)
        timeline.event(now)
    timeline.report(0, [state(1.9)], [], 1.9)
    assert statuses(timeline, 1.9) == [""]


# --- Words ---


def story(timeline, now):
    return [note["text"] for note in timeline.event(now)["notes"]]


def test_an_election_before_the_page_was_opened_is_no_news():
    event = event_after((0, [state(1.0, "leader", 7, voted_for=0)], []))
    assert [note["text"] for note in event["notes"]] == ["Server 0 runs: leader in term 7"]


def test_the_notes_of_an_election_are_in_the_order_of_time():
    event = event_after(
        (1, [state(1.0, term=0), state(1.3, term=1, voted_for=0)], []),
        (
            0,
            [
                state(1.0, term=0),
                state(1.2, "candidate", 1, voted_for=0),
                state(1.4, "leader", 1, voted_for=0),
                state(1.5, "follower", 2),
            ],
            [],
        ),
    )
    assert [note["text"] for note in event["notes"]] == [
        "Server 1 runs: follower in term 0",
        "Server 0 runs: follower in term 0",
        "Server 0 stands for election in term 1",
        "Server 1 votes for server 0 in term 1",
        "Server 0 became leader in term 1",
        "Server 0 leads no more: term 2",
    ]
    marks = [(m["time"], m["role"], m["term"]) for m in event["marks"] if m["server"] == 0]
    assert marks[:4] == [
        (1.0, "follower", 0),
        (1.2, "candidate", 1),
        (1.4, "leader", 1),
        (1.5, "follower", 2),
    ]


def test_the_elections_of_a_server_that_is_cut_off_are_not_noted_but_its_next_vote_is():
    timeline = Timeline({0: ""}, 1.0)
    timeline.report(0, [state(1.0, term=0)], [record(1.0, 0, 1, False)], 1.0)
    timeline.report(0, [state(1.8, term=0)], [], 1.8)
    timeline.event(1.8)
    timeline.report(0, [state(1.9, "candidate", 1, voted_for=0)], [], 1.9)
    event = timeline.event(1.9)
    assert event["notes"] == [] and event["marks"][0]["status"] == "cut off"
    timeline.report(0, [state(2.0, term=2, voted_for=1)], [record(2.0, 1, 0, True)], 2.0)
    assert story(timeline, 2.0) == [
        "Server 0 is back: candidate in term 1",
        "Server 0 votes for server 1 in term 2",
    ]


def test_a_suspended_leader_is_back_before_it_leads_no_more():
    timeline = Timeline({0: ""}, 1.0)
    timeline.report(0, [state(1.0, "leader", suspended=True)], [], 1.0)
    timeline.event(1.0)
    timeline.report(0, [state(1.1, "leader"), state(1.15, term=2)], [], 1.2)
    event = timeline.event(1.25)
    assert event["notes"] == [
        {"time": 1.1, "text": "Server 0 is back: leader in term 1"},
        {"time": 1.15, "text": "Server 0 leads no more: term 2"},
    ]
    assert [mark["status"] for mark in event["marks"]] == ["", ""]


def test_a_leader_that_has_hung_is_back_before_it_leads_no_more():
    timeline = Timeline({0: ""}, 1.0)
    timeline.report(0, [state(1.0, "leader")], [], 1.0)
    timeline.event(2.0)
    timeline.report(0, [state(2.1, term=2)], [], 2.15)
    assert story(timeline, 2.2) == [
        "Server 0 is back: leader in term 1",
        "Server 0 leads no more: term 2",
    ]


def test_a_leader_is_suspended_before_the_next_election_though_its_report_is_late():
    timeline = Timeline({0: "", 1: ""}, 1.0)
    timeline.report(0, [state(1.0, "leader")], [], 1.0)
    timeline.report(1, [state(1.0)], [], 1.0)
    timeline.event(1.0)
    timeline.report(1, [state(1.2, "candidate", 2, voted_for=1)], [], 1.2)
    timeline.report(0, [state(1.05, "leader", suspended=True)], [], 1.25)
    assert story(timeline, 1.3) == [
        "Server 0 is suspended",
        "Server 1 stands for election in term 2",
    ]


def test_a_server_has_started_again_before_its_vote_elects_another():
    timeline = Timeline({0: "", 1: ""}, 1.0)
    timeline.gone(1)
    timeline.report(0, [state(2.0, "candidate", voted_for=0)], [], 2.0)
    timeline.event(2.0)
    vote = record(2.01, 1, 0, True, "RequestVoteReply")
    timeline.report(0, [state(2.02, "leader", voted_for=0)], [vote], 2.03)
    timeline.report(1, [state(2.08, voted_for=0)], [], 2.08)
    assert story(timeline, 2.1) == [
        "Server 1 has started again: follower in term 1",
        "Server 0 became leader in term 1",
    ]


# --- Elections ---


def test_the_silence_after_a_split_vote_is_no_isolation():
    timeline = Timeline({0: ""}, 1.0)
    refusal = [record(1.0, 1, 0, True), record(1.0, 0, 1, False)]
    timeline.report(0, [state(1.0, "candidate", voted_for=0)], refusal, 1.0)
    timeline.report(0, [state(1.6, voted_for=0)], [], 1.6)
    assert statuses(timeline, 1.7) == [""]  # the next election is not reported yet


def test_the_last_election_is_told_with_its_split_vote_and_again_for_later_pages():
    changes = {40: ("candidate", 1), 41: ("leader", 1), 45: ("follower", 2)}
    changes |= {50: ("candidate", 3), 53: ("follower", 3), 56: ("candidate", 4), 57: ("leader", 4)}
    timeline, told, role_and_term = Timeline({0: ""}, 0.0), {}, ("follower", 0)
    for tenths in range(800):
        now, role_and_term = tenths / 10, changes.get(tenths, role_and_term)
        votes = [record(now, 1, 0, True, "RequestVoteReply", 4)] * (tenths == 57)
        timeline.report(0, [state(now, *role_and_term)], votes, now)
        if election := timeline.event(now)["election"]:
            told[round(now)] = election
    assert list(told) == [4, 5, 6, 7, 37, 67]
    assert (told[67]["began"], told[67]["won"]) == (4.65, 5.7)
    assert pairs(told[67]) == [(None, 5.7)]
    marks = [(mark["role"], mark["term"]) for mark in told[67]["marks"]]
    assert marks == [("follower", 0), *changes.values()]
