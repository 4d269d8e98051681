"""A screen shows the cause of its finding, and a race only if a replay has proven it."""

import math
import re

import pytest

from labtools.course.files import write_missing
from labtools.course.starter import starter
from labtools.simulation.cluster.calls import Call
from labtools.simulation.commands import cli
from labtools.simulation.faults.pauses import PAUSE
from labtools.simulation.judging import evidence
from labtools.simulation.judging.findings import Finding
from labtools.simulation.search.shrinking import simplify
from labtools.simulation.world.chance import Seed
from labtools.testing import Cluster
from tests.designs.catalog import program_named
from tests.simulation.planted import (
    edited,
    keeps_its_screen,
    options_in,
    planted,
    read_cases,
    searching,
    simulate,
    story,
)
from tests.simulation.test_search import BUGS, finding_in

CAUSES = read_cases("cause_cases.json")
RACE = "Two threads of"
CHECK_FIRST = "go on with `labs check` first"
LATE_VOTE = "server.py", "if request.term == self.current_term:", "if reply.term:"
STALE_VOTE = "server.py", "request.term == self.current_term and is_free", "is_free"
CLEARED_VOTE = "server.py", 'print("Votes received")', "self.voted_for = None"
STAYS_LEADER = (
    "server.py",
    "            self.observe(request.term)\n            is_free",
    "            if request.term > self.current_term:\n"
    "                self.current_term, self.voted_for = request.term, None\n"
    '                self.state = self.state.replace("candidate", "follower")\n'
    "            is_free",
)
KEPT_VOTE = "server.py", "term, None, None", "term, self.voted_for, None"
IDLE_THREADS = (
    "server.py",
    "    def run(self) -> None:\n",
    "    def idle(self):\n"
    "        while True:\n"
    "            threading.Event().wait(0.5)\n"
    "    def run(self):\n"
    "        for _ in range(8):\n"
    "            threading.Thread(target=self.idle, daemon=True).start()\n",
)
UNLOCKED_SAVE = (
    "server.py",
    "            self.save()\n            return receipt",
    "        self.save()\n        return receipt",
)
NO_LOCK = "server.py", "threading.RLock()", "__import__('contextlib').nullcontext()"
UNLOCKED_VOTE = (
    "server.py",
    '(2, False))\n        """\n        with self.lock:',
    '(2, False))\n        """\n        if True:',
)
UNLOCKED_GET_LEADER = (
    "server.py",
    "-> pb.GetLeaderReply:\n        with self.lock:",
    "-> pb.GetLeaderReply:\n        if True:",
)
FORWARDING = "return leader.SetVal(request, COMMIT_TIMEOUT + 1) if leader else pb.SetValReply()"


def screen_of(tmp_path, lab, *edits):
    return finding_in(edited(tmp_path, lab, *edits), tmp_path / "spare")


def first_screen_with(text, search):
    plans = (search.plan(Seed(number)) for number in range(1, 300))
    results = (search.show(plan) for plan in plans if search.play(plan).rule)
    screens = (" ".join(" ".join(result.rows).split()) for result in results)
    return next(screen for screen in screens if text in screen)


@pytest.mark.slow
def test_a_leader_that_stays_is_shown_the_call_and_the_line_that_gave_it_its_term(tmp_path):
    screen = screen_of(tmp_path, 6, STAYS_LEADER)
    guilty, term = re.search(r"Seen: (server \d) has led .* seen term (\d+)", screen).groups()
    assert screen.startswith("A higher term makes a leader a follower (R3 of lab 6)")
    assert re.search(rf" {guilty}: RequestVote\(term={term}\)", screen)
    assert re.search(rf"> [\d.]+ s {guilty} asks server \d: AppendEntries\(term={term}\)", screen)
    assert f"= request.term, None # now current_term={term}" in screen
    assert "state is still 'leader'. It has taken that term in RequestVote()." in screen


@pytest.mark.slow
def test_a_leader_without_a_majority_is_shown_the_late_vote_that_it_has_counted(tmp_path):
    screen = screen_of(tmp_path, 6, LATE_VOTE)
    guilty = re.search(r"Seen: (server \d) leads", screen)[1]
    voter, sent = re.search(
        rf"{guilty} gets the reply that (.{{8}}) sent at (\S+)", screen
    ).groups()
    assert re.search(rf"{sent} s {voter} answers RequestVote of {guilty}: \S+ result=True", screen)
    assert re.search(r"the reply of server \d to RequestVote: .* if reply.term: .* # yes", screen)


@pytest.mark.slow
def test_a_candidate_that_wins_in_a_term_of_another_is_shown_where_it_took_it(tmp_path):
    any_state = "server.py", 'if is_granted and self.state == "candidate":', "if is_granted:"
    with searching(edited(tmp_path, 6, LATE_VOTE, any_state), tmp_path / "spare") as search:
        screen = first_screen_with("it has not asked for votes in that term", search)
    guilty, term = re.search(r"Seen: (server \d) leads term (\d+)", screen).groups()
    assert re.search(rf"{guilty}: \w*\(term={term}\b|gets \(term={term} ", screen), screen
    assert "self.current_term, self.voted_for, self.leader_id = term" in screen


@pytest.mark.slow
@pytest.mark.parametrize("edit", [CLEARED_VOTE, LATE_VOTE])
def test_a_bug_under_the_lock_is_no_race_though_a_pause_brings_it_about(tmp_path, edit):
    with searching(edited(tmp_path, 6, edit), tmp_path / "spare") as search:
        plans = (search.plan(Seed(number)) for number in range(1, 2000))
        results = (search.play(plan) for plan in plans if plan.mix.pausing.share)
        failed = (result for result in results if result.rule)
        for _ in range(3):
            shown = search.show(next(failed).plan)
            assert any(site.startswith(PAUSE) for site in shown.faults.values())
            assert RACE not in "".join(shown.rows)


@pytest.mark.slow
def test_threads_that_get_in_each_other_s_way_are_no_race_if_the_finding_stays(tmp_path):
    no_lock = "server.py", "threading.RLock()", "threading.Semaphore(1000)"
    always_free = (
        "server.py",
        "self.voted_for in (None, request.candidate_id)",
        "self.voted_for != 9",
    )
    with searching(edited(tmp_path, 6, no_lock, always_free), tmp_path / "spare") as search:
        plans = (search.plan(Seed(number)) for number in range(1, 60))
        results = [search.play(plan) for plan in plans if plan.mix.pausing.share]
        second_votes = [result for result in results if "votes once" in result.rule]
        assert len(second_votes) > 5
        for result in second_votes:
            screen = "\n".join(search.show(result.plan).rows)
            assert RACE not in screen, screen


@pytest.mark.slow
def test_two_threads_that_save_one_file_get_their_table_beside_the_stack_trace(tmp_path):
    screen = screen_of(tmp_path, "6c", UNLOCKED_SAVE)
    both_rename = r"(.*\d+ draft.replace\(path\)){2}"
    assert re.search(f"FileNotFoundError.*Stack trace.*{RACE}{both_rename}", screen), screen


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lab", "edit", "shown"),
    [
        (6, STALE_VOTE, r"A stale term .*R3 of lab 6.* result = is_free"),
        (6, CLEARED_VOTE, r"A server votes once .* self.voted_for = None \(in lead\)"),
        (
            "6b",
            ("server.py", "self.log[previous].term !=", "self.log[-1].term !="),
            r"A follower checks the previous entry \(R7 of lab 6b.* self.log\[-1\].term !=",
        ),
    ],
)
def test_the_first_broken_rule_is_named_with_the_faulty_line(tmp_path, lab, edit, shown):
    screen = screen_of(tmp_path, lab, edit)
    assert re.match(shown, screen), screen
    assert CHECK_FIRST not in screen


@pytest.mark.slow
def test_a_reply_whose_term_is_ignored_is_shown_with_the_lines_that_got_it(tmp_path):
    screen = screen_of(tmp_path, 6, ("server.py", "self.observe(reply.term)", "pass"))
    assert re.search(r"the reply of server \d to AppendEntries: .*\(in call\)", screen), screen


@pytest.mark.slow
def test_refused_votes_are_shown_and_idle_threads_are_not(tmp_path):
    screen = screen_of(tmp_path, 6, KEPT_VOTE, IDLE_THREADS)
    assert re.search(r"RequestVote\S+ and gets \S+ result=False.*A guess.*is_free =", screen), (
        screen
    )
    assert "wait" not in screen


@pytest.mark.slow
def test_a_timer_that_has_stopped_is_shown_and_idle_threads_are_not(tmp_path):
    stopped = (
        "server.py",
        "                self.draw_timeout()\n",
        "                self.deadline = 1e9\n",
    )
    screen = screen_of(tmp_path, 6, stopped, IDLE_THREADS)
    assert re.search("self.deadline = 1e9.*no server has asked for votes since", screen), screen
    assert "wait" not in screen


@pytest.mark.slow
def test_of_two_threads_that_join_a_call_the_one_with_the_heartbeats_is_shown(tmp_path):
    no_deadline = "server.py", "method(request, CALL_TIMEOUT)", "method(request)"
    joined = (
        "server.py",
        "        threading.Thread(target=call).start()\n",
        "        def start_and_join():\n"
        "            thread = threading.Thread(target=call)\n"
        "            thread.start()\n"
        "            thread.join()\n"
        "            self.open.remove(request)\n"
        "        self.open.append(request)\n"
        "        threading.Thread(target=start_and_join).start()\n",
    )
    listed = (
        "server.py",
        "        self.timeout = 0.0",
        "        self.open = []\n        self.timeout = 0.0",
    )
    is_done = "not any(hasattr(request, 'leader_id') for request in self.open)"
    in_rounds = (
        "server.py",
        "now >= self.next_heartbeat:",
        f"now >= self.next_heartbeat and {is_done}:",
    )
    screen = screen_of(tmp_path, 6, no_deadline, joined, listed, in_rounds)
    assert re.search(r"thread.join\(\) That needs .* whose AppendEntries has no reply", screen), (
        screen
    )


@pytest.mark.parametrize("leaders_reply, guilty", [("True", "server 0"), ("False", "server 1")])
def test_a_follower_that_only_passes_a_wrong_answer_on_is_not_blamed(leaders_reply, guilty):
    write = {"method": None, "name": "SetVal", "requests": ["x=1"]}
    outer = Call(sender="client", receiver="server 1", replies=["True"], **write)
    outer.delivered, outer.answered = 1.0, 4.0
    inner = Call(sender="server 1", receiver="server 0", replies=[leaders_reply], **write)
    inner.began, inner.returned = 2.0, 3.0
    finding = Finding("a rule", "False", "True", lane="server 1", call=outer)
    evidence.complete(finding, [outer, inner])
    assert (finding.lane, finding.call.receiver) == (guilty, guilty)
    assert finding.seen.endswith("that answer came from server 0") == (guilty == "server 0")


@pytest.mark.slow
def test_a_write_that_a_follower_has_passed_on_is_marked_at_the_leader(tmp_path):
    bug = BUGS["6b zoo: a leader puts a new entry right after the commit index"]
    with searching(bug.plant(tmp_path), tmp_path / "spare") as search:
        screen = first_screen_with("answers SetVal of server", search)
    assert re.search(r"> \S+ s (server \d) answers SetVal of server.* that \1 ran", screen)


@pytest.mark.slow
def test_a_handler_that_always_raises_needs_one_request(tmp_path):
    edit = "server.py", 'print("Command from client: getleader")', "self.leader"
    with searching(edited(tmp_path, "6", edit), tmp_path / "spare") as search:
        simple = simplify(search, search.find(1, lambda: True), seconds=math.inf)
    assert (len(simple.plan.allowed), simple.has_given_up) == (1, False)


@pytest.mark.slow
def test_shrinking_that_gives_up_says_so_and_lists_all_faults(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(cli, "simplify", lambda search, found: simplify(search, found, seconds=0))
    monkeypatch.setattr(cli.system, "on_stop", lambda handler: None)
    folder = BUGS["6b zoo: cuts the log at every request"].plant(tmp_path)
    assert cli.main([str(folder), "--seconds", "250"]) == 1
    screen = capsys.readouterr().out
    assert "Shrinking has given up" in screen
    assert len(screen.splitlines()) <= 40
    assert len(" ".join(options_in(screen))) <= 80
    assert story(simulate(folder, *options_in(screen)).stdout) == story(screen)


@pytest.mark.slow
def test_a_gap_in_a_handler_is_named_by_its_line(tmp_path):
    folder = edited(tmp_path, "6b", ("server.py", FORWARDING, "raise NotImplementedError"))
    with searching(folder, tmp_path / "spare") as search:
        assert not search.find(1, lambda: not search.tally.remarks)
    (remark,) = search.tally.remarks
    assert re.match(
        rf"SetVal has raised NotImplementedError at server.py:\d+.*{CHECK_FIRST}", remark
    )


@pytest.mark.slow
@pytest.mark.parametrize("gap", ["raise NotImplementedError", "pass"])
def test_a_finding_in_work_with_an_open_gap_points_to_labs_check(tmp_path, gap):
    todo = f"# TODO milestone 3: draw a new timeout.\n                {gap}\n"
    edit = "server.py", 'self.become("follower")\n                self.draw_timeout()\n', todo
    assert CHECK_FIRST in screen_of(tmp_path, 6, edit)


@pytest.mark.slow
def test_a_starter_points_to_labs_check(tmp_path):
    write_missing(starter(6), tmp_path / "lab")
    assert CHECK_FIRST in finding_in(tmp_path / "lab", tmp_path / "spare")


def first_race_in(folder, spare):
    with searching(folder, spare) as search:
        plans = (search.plan(Seed(number)) for number in range(1, 600))
        results = (search.show(plan) for plan in plans if search.play(plan).rule)
        return next(result for result in results if RACE in "".join(result.rows))


@pytest.mark.slow
def test_a_race_lists_the_other_lines_without_the_lock_and_ignores_names(tmp_path):
    folder = edited(tmp_path, 6, UNLOCKED_VOTE, UNLOCKED_GET_LEADER)
    shown = first_race_in(folder, tmp_path / "spare")
    _, _, suspects = " ".join(" ".join(shown.rows).split()).partition("Suspects, which use")
    assert re.search(r"without the lock that other lines hold: server.py:\d+", suspects)
    assert "in GetLeader" in suspects
    assert "in AppendEntries" not in suspects and "in start_election" not in suspects
    assert keeps_its_screen(shown, folder, tmp_path / "second", "6")


@pytest.mark.slow
def test_a_race_in_a_program_without_any_lock_says_just_that(tmp_path):
    shown = first_race_in(edited(tmp_path, 6, NO_LOCK), tmp_path / "spare")
    assert "No line that has run holds a Lock" in shown.rows[-1]
    assert "Suspects" not in "".join(shown.rows)


@pytest.mark.slow
def test_a_deposed_leader_that_still_beats_is_shown_to_have_stepped_down(tmp_path):
    screen = finding_in(
        planted(tmp_path, CAUSES["l6-deposed-stands-and-still-beats"]), tmp_path / "spare"
    )
    guilty = re.search(r"Seen: (server \d) leads", screen)[1]
    assert f"{guilty} steps down as leader: state is now 'follower'" in screen


@pytest.mark.slow
def test_a_write_that_polls_and_trusts_its_index_is_no_race(tmp_path):
    screen = finding_in(
        planted(tmp_path, CAUSES["l6b-polls-and-trusts-the-index"]), tmp_path / "spare"
    )
    assert RACE not in screen
    assert re.search(r"return self.commit_index >= index (?!and)", screen)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("design", "name", "line"),
    [
        ("actor6c", "refusal-clears-vote", "self.vote = None"),
        ("aio6c", "vote-counted-twice", "while (self.role, self.term)"),
    ],
)
def test_a_cause_is_followed_across_queues_and_tasks_under_any_names(tmp_path, design, name, line):
    folder = program_named(f"{design}.{name}").plant(tmp_path)
    with searching(folder, tmp_path / "spare") as search:
        shown = search.show(search.find(1, lambda: True).plan)
    screen = "\n".join(shown.rows)
    assert line in screen
    assert not re.search(r"inbox.put|future.result|asyncio.run", screen)
    assert keeps_its_screen(shown, folder, tmp_path / "second", design)


@pytest.mark.slow
def test_a_leader_is_listed_when_it_wins_and_not_at_its_first_heartbeat(tmp_path):
    no_wait = "server.py", "return self.commit_index >= index and", "return True or"
    failure = pytest.raises(AssertionError, match="A write that has returned True is committed")
    with failure as failed, Cluster(edited(tmp_path, "6b", no_wait), servers=3) as cluster:
        cluster.time_out(0)
        cluster.deliver()
        cluster.isolate(0)
        cluster.call(0, "SetVal", key="x", value="1")
        cluster.run(seconds=3)
    assert re.search(r"server 0 leads term 1\n.*no calls.*\n.*SetVal", str(failed.value))
