"""Each kind of aimed fault finds a bug that needs it. The benchmark search.py has all the bugs."""

import math
import re

import pytest

from labtools.simulation.cluster.lab import SIZES, USUAL_SIZE
from labtools.simulation.faults.mix import mix_of
from labtools.simulation.search.shrinking import simplify
from labtools.simulation.world.chance import Seed
from tests.checks.zoo import specimens
from tests.simulation.bugs import HARMLESS, all_bugs
from tests.simulation.planted import edited, searching

MOST_RUNS = 600
BUGS = {str(bug): bug for bug in all_bugs()}
CALL = "                reply = method(request, CALL_TIMEOUT)\n"
LOCKED_CALL = "server.py", CALL, f"                with self.lock:\n    {CALL}"
BOUNDED_COMMIT = "min(request.leader_commit, previous + len(request.entries))"


def finding_in(folder, spare):
    """Return the rule of the first finding and its shrunk screen, as one line."""
    with searching(folder, spare) as search:
        found = search.find(1, lambda: search.tally.runs < MOST_RUNS)
        assert found
        shown = search.show(simplify(search, found, keeps_seed=True, seconds=math.inf).plan)
    return " ".join(" ".join([shown.rule, *shown.rows]).split())


@pytest.mark.parametrize("lab", ["6", "6b", "6c"])
def test_the_first_seeds_have_each_size_that_a_program_can_have(lab):
    def sizes(possible):
        return {mix_of(Seed(number), lab, possible).size for number in range(1, 61)}

    assert sizes(SIZES) == {2, 3, 4, 5}
    assert sizes((USUAL_SIZE,)) == {3}


def test_each_harmless_bug_is_in_the_zoo():
    for number, lab in enumerate(["6", "6b", "6c"], 6):
        assert HARMLESS[lab].keys() <= {row["bug"] for row in specimens.read("bugs", [number])}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("title", "shown"),
    [
        ("6 zoo: half of the votes are enough", "Only a majority .* With [24] servers"),
        ("6 zoo: three servers need three votes", "falls silent.*also while one peer does not"),
        ("6b zoo: counts a reply of its earlier reign", "gets the reply that .* sent at"),
        ("6b zoo: a new reign keeps the old match indexes", r"(server \d) leads.*\1 leads.*With 5"),
        ("6b zoo: applies an entry when it is appended", "Servers apply the committed entries"),
        ("6c zoo: a vote for server 0 is loaded as none", "keeps its vote across a restart"),
        ("6c zoo: loading removes the file, which a second kill shows", "across a restart"),
        ("6c zoo: an older write is applied again", "The store is linearizable"),
        ("6c zoo: a new leader reads before its first commit", "R12 of lab 6c"),
    ],
)
def test_a_bug_of_the_table_is_found(tmp_path, title, shown):
    screen = finding_in(BUGS[title].plant(tmp_path), tmp_path / "spare")
    assert re.search(shown, screen), screen


@pytest.mark.slow
def test_a_lock_that_is_held_across_a_call_stops_a_cluster_with_a_silent_server(tmp_path):
    screen = finding_in(edited(tmp_path, 6, LOCKED_CALL), tmp_path / "spare")
    lock = r"keeps a lock while its \w+ has no reply: server.py:\d+ in call: reply = method"
    assert re.search(f"falls silent.*{lock}", screen), screen


@pytest.mark.slow
def test_a_commit_past_the_confirmed_entries_shows_when_values_are_large(tmp_path):
    folder = edited(tmp_path, "6b", ("server.py", BOUNDED_COMMIT, "request.leader_commit"))
    screen = finding_in(folder, tmp_path / "spare")
    assert re.search(r"IndexError in commit.*\(60000 characters\)", screen), screen


@pytest.mark.slow
def test_a_leader_that_ignores_the_term_of_a_reply_is_found_without_any_harm(tmp_path):
    folder = edited(tmp_path, 6, ("server.py", "self.observe(reply.term)", "pass"))
    screen = finding_in(folder, tmp_path / "spare")
    assert re.search("A server takes a higher term.*3 more rounds of heartbeats", screen), screen
