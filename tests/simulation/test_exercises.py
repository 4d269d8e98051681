"""The exercises in the tasks of labs 6 and 6b, played as they are worded, on several designs."""

import re

import pytest

from tests.simulation.planted import edited, planted, read_cases, with_asyncio
from tests.simulation.stepped import renamed

MOST_TRIES = 8
RIGHT_CASES = read_cases("right_cases.json")
EMPTY_ENTRY = "        self.log.append(pb.Entry(term=self.current_term))\n"
WRITE = "        self.log.append(pb.Entry(term=term, key=key, value=value))\n"
SEND = "        for peer in self.peers:\n            self.append_entries(peer)\n"
NO_EMPTY_ENTRY = "server.py", EMPTY_ENTRY, ""
COMMITS_ANY_TERM = "server.py", "if self.log[index].term == self.current_term:", "if True:"
DESIGNS = {
    "it retries at once": [],
    "it retries with the next heartbeat": [("server.py", "    self.append_entries(peer)\n", "\n")],
    "it sends each entry at once": [
        ("server.py", EMPTY_ENTRY, EMPTY_ENTRY + SEND),
        ("server.py", WRITE, WRITE + SEND),
    ],
}


def repeat(action, until, most=MOST_TRIES):
    for _ in range(most):
        if until():
            return
        action()
    assert until()


def role_of(run, number):
    return re.search(rf"<th>server {number}</th>\s*<td[^>]*>(?:<b>)?(\w*)", run.html("state"))[1]


def log_of(run, number):
    found = re.search(rf"server {number} commit index (.*?)(server|$)", run.text("logs"))
    return found[1] if found else ""


def deliver(run, sender, receiver):
    """Deliver the oldest message from one server to another."""
    row = rf'message="(\d+)">Drop</button>\s*</td>\s*<th>server {sender} → {receiver}<'
    run.do("deliver", message=re.search(row, run.html("flights"))[1])


def make_candidate(run, number):
    def asks_both_peers():
        return run.text("flights").count(f"server {number} →") >= 2

    repeat(lambda: run.time_out(number), until=asks_both_peers)
    assert role_of(run, number) == "candidate"


def get_vote(run, candidate, voter):
    deliver(run, candidate, voter)
    deliver(run, voter, candidate)
    assert f"Server {candidate} gets the reply True" in run.text("story")


def play_rounds(run, number, until):
    def play_round():
        run.time_out(number)
        if run.messages():
            run.deliver_all()

    repeat(play_round, until)


def play_figure_8(run):
    """Return the value of x that the log of server 1 has in the end."""
    play_rounds(run, 0, until=lambda: role_of(run, 0) == "leader")
    run.write(0, "x", "1")

    make_candidate(run, 2)
    get_vote(run, candidate=2, voter=1)
    run.isolate(2)
    run.write(2, "x", "2")
    assert " x " not in log_of(run, 1)

    play_rounds(run, 0, until=lambda: "x 1" in log_of(run, 1))

    run.heal()
    play_rounds(run, 2, until=lambda: "x 2" in log_of(run, 1) or is_refused(run))
    return re.search(r"x (\d)", log_of(run, 1))[1]


def is_refused(run):
    """Tell whether both peers have refused their votes since the cut was healed."""
    rows = run.text("rows").partition("you end the isolation")[2]
    return len(re.findall(r"RequestVote reply term=\d+ result=False", rows)) >= 2


@pytest.mark.parametrize("design", DESIGNS)
def test_an_empty_entry_saves_the_write_of_figure_8(step, tmp_path, design):
    run = step(edited(tmp_path, "6b", *DESIGNS[design]))
    assert play_figure_8(run) == "1"
    assert not run.text("findings")


@pytest.mark.parametrize("design", DESIGNS)
def test_without_an_empty_entry_the_write_is_lost_but_was_not_committed(step, tmp_path, design):
    run = step(edited(tmp_path, "6b", *DESIGNS[design], NO_EMPTY_ENTRY))
    assert play_figure_8(run) == "2"
    assert "success=True" not in run.do("view")["reply"]
    assert not run.text("findings")


@pytest.mark.parametrize("design", DESIGNS)
def test_a_server_that_breaks_r4_loses_a_committed_write(step, tmp_path, design):
    run = step(edited(tmp_path, "6b", *DESIGNS[design], NO_EMPTY_ENTRY, COMMITS_ANY_TERM))
    assert play_figure_8(run) == "2"
    assert "SetVal(x, 1) at server 0: success=True" in run.do("view")["reply"]
    assert "R4 of lab 6b is broken" in run.text("findings")


@pytest.mark.parametrize("design", DESIGNS)
def test_figure_8_can_be_played_by_the_inferred_state(step, tmp_path, design):
    run = step(renamed(edited(tmp_path, "6b", *DESIGNS[design])))
    assert play_figure_8(run) == "1"


def test_figure_8_needs_no_timeout_of_a_leader_with_one_request_in_flight(step, tmp_path):
    run = step(planted(tmp_path, RIGHT_CASES["l6b-replicator-and-bare-heartbeats"]))
    assert play_figure_8(run) == "1"


def play_split_vote(run):
    for number in range(3):
        make_candidate(run, number)
    run.deliver_all()
    assert "Split vote in term 1" in run.text("verdict")

    repeat(lambda: run.do("go", to="next"), until=lambda: "leader" in run.text("state"), most=60)

    run.do("go", to="start")
    make_candidate(run, 0)
    make_candidate(run, 1)
    get_vote(run, candidate=1, voter=2)
    run.do("go", to="back")
    run.do("go", to="back")
    get_vote(run, candidate=0, voter=2)
    assert not run.text("findings")


@pytest.mark.parametrize("copy", [edited, with_asyncio], ids=["plain", "asyncio"])
def test_a_vote_is_split_and_then_either_candidate_gets_the_third(step, tmp_path, copy):
    play_split_vote(step(copy(tmp_path, "6")))


@pytest.mark.parametrize("name", ["l6-outbox-and-inbox", "l6-one-call-in-flight"])
def test_a_vote_is_split_if_other_threads_send_the_requests(step, tmp_path, name):
    play_split_vote(step(planted(tmp_path, RIGHT_CASES[name])))
