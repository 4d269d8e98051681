"""A server that becomes the leader without a majority of that term is the likely cause."""

import re

import pytest

from tests.designs.catalog import program_named
from tests.simulation.planted import edited, planted, read_cases, with_asyncio
from tests.simulation.test_invariants import CAUSE, breaches_in, first_result, text_of

pytestmark = pytest.mark.slow
WIN = rf"{CAUSE}server \d has gone from (follower|candidate) to leader of term \d+ with \d votes? "
# By design: its file, the condition under which it counts a vote, and one that ignores the term.
COUNTING = {
    "timer6b": ("server.py", 'state == "candidate" and request.term == term', 'state != "leader"'),
    "modules6c": (
        "node.py",
        "self.role is Role.CANDIDATE and request.term == self.term",
        "self.role is not Role.LEADER",
    ),
    "actor6c": (
        "server.py",
        "self.role is Role.CANDIDATE and request.term == self.term",
        "self.role is not Role.LEADER",
    ),
    "aio6c": (
        "server.py",
        '(self.role, self.term) == ("candidate", term)',
        'self.role != "leader"',
    ),
    "paper6b": ("node.py", "self.isStill(CANDIDATE, request.term)", "self.state != LEADER"),
}
ASKS_ITSELF = (
    ("server.py", "            if peer != my_id\n", ""),
    ("server.py", "        self.vote_for(self.id)\n", "        self.voted_for = None\n"),
    ("server.py", "        self.count_vote(self.id, True)\n", "        self.reset_timer()\n"),
    ("server.py", "  self.append_entries(peer)", "  peer == self.id or self.append_entries(peer)"),
)


def screen_of(folder):
    return text_of(first_result(folder, folder.parent / "spare"))


@pytest.mark.parametrize("design", COUNTING)
def test_a_win_by_the_votes_of_a_finished_election_is_named_in_any_design(tmp_path, design):
    file, old, new = COUNTING[design]
    folder = program_named(design).plant(tmp_path, [{"file": file, "old": old, "new": new}])
    screen = screen_of(folder)
    assert re.match(WIN, screen), screen
    assert new in screen, screen


def test_a_deposed_candidate_is_shown_where_it_has_stepped_down(tmp_path):
    edits = (
        ("election.py", "reply if request.term == self.current_term else None", "reply"),
        ("election.py", "        self.votes.add(voter)", "        self.votes |= {voter, self.id}"),
        (
            "election.py",
            'reply.result and self.state == "candidate"',
            'reply.result and (self.state == "follower" or self.state == "candidate"'
            " and request.term == self.current_term)",
        ),
    )
    screen = screen_of(with_asyncio(tmp_path, "6", *edits))
    assert re.match(rf"{WIN}.* count_vote\(\).* It had stepped down at [\d.]+ s in", screen), screen


def test_a_follower_that_wins_the_term_of_its_leader_is_shown_with_that_heartbeat(tmp_path):
    counts_refusals = (
        "server.py",
        'if is_granted and self.state == "candidate":',
        'if is_granted and self.state == "candidate" or self.leader_id not in (None, self.id):',
    )
    screen = screen_of(edited(tmp_path, 6, counts_refusals))
    assert re.match(rf"{WIN}.* stepped down .* called by AppendEntries\(\)\.", screen), screen


@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("paper6b.late-vote-counts", "at the reply to a request of term"),
        ("aio6c.vote-counted-twice", "has sent its vote 2 times"),
    ],
)
def test_a_candidate_that_counts_wrongly_is_not_said_to_have_stepped_down(tmp_path, name, words):
    screen = screen_of(program_named(name).plant(tmp_path))
    assert re.match(WIN, screen), screen
    assert words in screen, screen
    assert "had stepped down" not in screen


def test_a_candidate_that_asks_itself_by_a_call_wins_rightly(tmp_path):
    assert not breaches_in(edited(tmp_path, 6, *ASKS_ITSELF), tmp_path / "spare", runs=10)


def test_a_candidate_with_a_pre_vote_wins_rightly(tmp_path):
    folder = planted(tmp_path, read_cases("right_cases.json")["l6b-prevote-flag"])
    assert not breaches_in(folder, tmp_path / "spare", runs=10)
