"""A finding is explained by the first variable that went wrong, and a right server has none."""

import re
from functools import partial

import pytest

from labtools.rules.task import APPEND
from labtools.rules.violations import Requirement
from labtools.simulation.explaining.steps import Trace
from labtools.simulation.explaining.traced import TracedRun
from labtools.simulation.judging.findings import Finding, Health
from labtools.simulation.world.chance import Seed
from tests.designs.catalog import HELD_OUT, program_named, right_programs
from tests.simulation.planted import edited, keeps_its_screen, planted, read_cases, searching

pytestmark = pytest.mark.slow
CAUSE = "The likely cause: "
MOST_RUNS = 600
RIGHT = {str(program): program for program in right_programs() if program.design not in HELD_OUT}
UNSAVED_VOTE = (
    "server.py",
    "            self.save()\n            return ballot",
    "            return ballot",
)
UNSAVED_SEQUENCE = (
    "server.py",
    "            replace_file(self.file,",
    "            entries = [{**entry, 'sequence': 0} for entry in entries]\n"
    "            replace_file(self.file,",
)
END_OF_HEARTBEATS = "\n                    return\n                nextRound"
# The paper's rule, word for word. It lets the commit index fall, but no entry is applied twice.
HARMLESS_FALL = (
    {
        "file": "server.py",
        "old": "if min(request.leader_commit, index) > commit_index:",
        "new": "if request.leader_commit > commit_index or index < commit_index:",
    },
    {"file": "server.py", "old": "\ncommit_index = 0\n", "new": "\ncommit_index = applied = 0\n"},
    {
        "file": "server.py",
        "old": "    for index in range(commit_index + 1, n + 1):\n",
        "new": "    global applied\n"
        "    for index in range(applied + 1, n + 1):\n"
        "        applied = index\n",
    },
)


class Audit(TracedRun):
    """Judges the variables at each AppendEntries, as if that were the wrong step of a finding."""

    def __init__(self, *arguments, watched):
        super().__init__(*arguments, trace=Trace(follows_data=False), lanes=(), watched=watched)
        self.sentences = set()

    def record(self, packet):
        call = super().record(packet)
        if call and call.name == APPEND and not packet.outcome:
            finding = Finding(Health.COMMITS.text, "", "", lane=call.sender, call=call)
            for requirement in Requirement.APPLY_COMMITTED, Requirement.COMMIT_BY_MAJORITY:
                finding.requirement = requirement
                if breach := self.invariants.first_breach(finding, self.scheduler.now):
                    self.sentences.add(breach.sentence)
        return call


def audit(runner, plan):
    audited = partial(Audit, watched=runner.raft_variables(plan))
    with runner._played(audited, plan) as run:
        assert not run.finding
        wrong_wins = run.invariants.wins.breaches.values()
        return run.sentences | {breach.sentence for breach in wrong_wins}


def breaches_in(folder, spare, runs):
    with searching(folder, spare) as search:
        plans = (search.plan(Seed(number)) for number in range(1, runs + 1))
        return set().union(*(search._workers.do(partial(audit, plan=plan)) for plan in plans))


def first_result(folder, spare):
    with searching(folder, spare) as search:
        return search.show(search.find(1, lambda: search.tally.runs < MOST_RUNS).plan)


def text_of(result):
    assert len(result.rows) <= 34
    return " ".join(" ".join(result.rows).split())


def test_a_commit_index_that_falls_is_named_with_its_function(tmp_path):
    folder = program_named("timer6b.commit-goes-back").plant(tmp_path)
    screen = text_of(first_result(folder, tmp_path / "spare"))
    assert re.match(rf"{CAUSE}server \d has lowered commit_index from \d+ to \d+", screen), screen
    assert "set in commit_to(), called by AppendEntries()." in screen
    assert "if request.leader_commit != commit_index: # yes" in screen
    assert "GetValReply" not in screen  # That line has only shown the harm.


def test_a_match_index_is_found_in_objects_and_under_any_names(tmp_path):
    folder = program_named("pipeline6c.reply-confirms-whole-window").plant(tmp_path)
    result = first_result(folder, tmp_path / "spare")
    screen = text_of(result)
    assert re.match(rf"{CAUSE}server \d has node.pipeline.progress\[\d\].match_index =", screen)
    assert "progress.note_accepted(max(" in screen
    assert keeps_its_screen(result, folder, tmp_path / "second", "pipeline6c")


@pytest.mark.parametrize(
    ("name", "cause", "line"),
    [
        (
            "timer6b.reply-of-old-term",
            r"has match_index\[(\d)\] = \d+, but server \1 has confirmed .* set in replicate\(\),"
            r" at the reply to a request of term \d",
            'if state != "leader": # no',
        ),
        (
            "timer6b.missing-global",
            r"has match_index\[\d\] = .* from before it became the leader in become_leader\(\)",
            "match_index = {i: 0 for i in stubs}",
        ),
        (
            "timer6b.sends-as-follower",
            r"sends AppendEntries in term \d+, but has never become the leader of that term: state"
            r" is '(follower|candidate)'. The request was sent in replicate\(\)",
            "(in replicate)",
        ),
        (
            "timer6b.deposed-without-timer",
            r"is a follower without a leader, but has not stood for election .* in new_term\(\)",
            'if was == "candidate": # no',
        ),
        (
            "modules6c.stale-handle",
            r"had acknowledged entry \d+ of term \d+, but after its restart node.log.records ends",
            "(in replace_from)",
        ),
        (
            "aio6c.vote-then-term",
            r"had voted for server \d in term \d+, but after its restart has",
            "UPDATE meta SET vote",
        ),
    ],
)
def test_a_broken_invariant_opens_the_screen(tmp_path, name, cause, line):
    screen = text_of(first_result(program_named(name).plant(tmp_path), tmp_path / "spare"))
    assert re.match(rf"{CAUSE}server \d {cause}", screen), screen
    assert line in screen, screen


def test_state_that_was_never_saved_is_told_from_state_that_was_not_loaded(tmp_path):
    screen = text_of(first_result(edited(tmp_path, "6c", UNSAVED_VOTE), tmp_path / "spare"))
    assert re.search(r"it was set in .*RequestVote\(\).* No file was written between", screen), (
        screen
    )


def test_a_field_that_a_restart_loses_is_named(tmp_path):
    screen = text_of(first_result(edited(tmp_path, "6c", UNSAVED_SEQUENCE), tmp_path / "spare"))
    loss = r"entry \d+ with sequence = \d+, but after its restart that entry of log has no sequence"
    assert re.search(rf"{loss}.* saved in replace_file\(\).* loaded in load\(\)", screen), screen
    assert "'sequence': 0" in screen


def test_a_standstill_names_the_server_that_never_stands_and_not_its_refusals(tmp_path):
    folder = program_named("paper6b.no-timer-after-step-down").plant(tmp_path)
    result = first_result(folder, tmp_path / "spare")
    screen = text_of(result)
    assert f"{result.lane} refuses, but does not stand for election itself" in screen
    assert "isNewerThan" not in screen


def test_without_a_broken_invariant_the_lines_are_called_candidates(tmp_path):
    folder = program_named("paper6b.old-term-committed-by-count").plant(tmp_path)
    screen = text_of(first_result(folder, tmp_path / "spare"))
    assert CAUSE not in screen
    assert "Candidates for the bug: some lines" in screen


@pytest.mark.parametrize("name", RIGHT)
def test_a_right_server_breaks_no_invariant(tmp_path, name):
    assert not breaches_in(RIGHT[name].plant(tmp_path), tmp_path / "spare", runs=20)


def test_a_match_index_that_a_reply_names_is_backed_by_it(tmp_path):
    folder = planted(tmp_path, read_cases("right_cases.json")["l6b-follower-reports-match"])
    assert not breaches_in(folder, tmp_path / "spare", runs=10)


def test_a_broken_invariant_alone_is_no_finding(tmp_path):
    folder = RIGHT["timer6b"].plant(tmp_path, HARMLESS_FALL)
    sentences = breaches_in(folder, tmp_path / "spare", runs=40)
    assert sentences
    assert all("has lowered commit_index" in sentence for sentence in sentences)


def test_a_save_that_comes_before_its_change_is_not_called_missing(tmp_path):
    edits = [
        {
            "file": "storage.py",
            "old": "        self.file.write(encode(records))\n",
            "new": "        text = encode(records)\n        self.file.write(text)\n",
        },
        {"file": "storage.py", "old": "for line in f:", "new": "for line in list(f)[:-1]:"},
    ]
    folder = RIGHT["modules6c"].plant(tmp_path, edits)
    screen = text_of(first_result(folder, tmp_path / "spare"))
    assert "It was saved in append()" in screen, screen
    assert "No file was written" not in screen


def test_a_timer_that_runs_out_to_no_effect_is_shown_with_its_condition(tmp_path):
    only_followers = (
        "server.py",
        "elif now >= self.deadline:",
        'elif now >= self.deadline and self.state == "follower":',
    )
    screen = text_of(first_result(edited(tmp_path, 6, only_followers), tmp_path / "spare"))
    assert re.match(rf"{CAUSE}server \d is a candidate without a leader", screen), screen
    assert re.search(r'and self.state == "follower": (\(in tick\) )?# no', screen), screen


@pytest.mark.parametrize(
    ("design", "file", "old", "new", "cause"),
    [
        pytest.param(
            "polling6b",
            "consensus.py",
            "confirmed_index = request.prev_log_index + len(request.entries)",
            "confirmed_index = len(state.log)",
            r"has match_index\[\d\] = .* set in note_success\(\)",
            id="a match index that a refusal mends before the finding",
        ),
        pytest.param(
            "paper6b",
            "node.py",
            f"if not self.isStill(LEADER, term):{END_OF_HEARTBEATS}",
            f"if self.currentTerm < term:{END_OF_HEARTBEATS}",
            r"has never become the leader of that term.* sendHeartbeats\(\)",
            id="followers that send so many heartbeats that they look like leaders",
        ),
        pytest.param(
            "modules6c",
            "storage.py",
            "        os.fsync(self.file.fileno())\n",
            "",
            r"It was written in append\(\).*, but no fsync came",
            id="a write without an fsync",
        ),
    ],
)
def test_a_cause_that_is_easy_to_miss_is_named(tmp_path, design, file, old, new, cause):
    folder = RIGHT[design].plant(tmp_path, [{"file": file, "old": old, "new": new}])
    screen = text_of(first_result(folder, tmp_path / "spare"))
    assert re.match(rf"{CAUSE}.*{cause}", screen), screen
