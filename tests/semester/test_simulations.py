"""`labs grade --simulate` over a semester: what is searched when, and what the reports say."""

import json
from dataclasses import replace

import pytest

from labtools import __version__
from labtools.course.starter import starter
from labtools.datatypes.jobs import SIMULATION, Outcome
from labtools.datatypes.simulations import Simulation
from labtools.semester.storage import basis
from tests.semester.released import releases_since
from tests.semester.works import RUBRIC, work

ONE_VOTE = "A server votes once in a term (R4 of lab 6)"
BROKEN = f"broken rule: {ONE_VOTE}"
FINDING = Simulation(11, ONE_VOTE, "> server 1 votes <again>", seed="11.5", faults="ds5r,2uky")
NOTHING = Simulation(200)
REPEAT = "labs simulate . --lab 6 --seed 11.5 --faults ds5r,2uky"


def raft(student, more=""):
    server = f"# RequestVote AppendEntries\n{more}"
    return {f"{student}/lab6/server.py": server, f"{student}/lab6/client.py": ""}


@pytest.fixture
def teacher(teacher):
    teacher.write("rubric.csv", f"{RUBRIC}6,old_terms_are_refused,100\n")
    teacher.download("week6.zip", raft("ann"))
    return teacher


def search(teacher, *results, subs="week6.zip", more=()):
    """Grade with --simulate, and require that just these searches take place."""
    teacher.machine.outcomes[SIMULATION] = [
        result if isinstance(result, Outcome) else Outcome("passed", simulation=result)
        for result in results
    ]
    said = teacher.grade(subs, "--simulate", *more)
    assert len(teacher.machine.jobs[SIMULATION]) == len(results)
    return said


def column(teacher):
    header, *rows = teacher.table("summary.csv")
    return [row[header.index("lab6 simulation")] for row in rows]


def test_a_finding_is_in_every_report_and_changes_no_mark(teacher):
    assert "has found a bug in 1 of 1 submission" in search(teacher, FINDING)
    assert teacher.marks() == {"ann": ["100"]}
    assert column(teacher) == [BROKEN]
    assert ONE_VOTE in teacher.section("marks")
    assert "votes &lt;again&gt;" in (teacher.out / "ann/report.html").read_text("utf-8")
    entry = json.loads((teacher.out / "ann/results.json").read_bytes())["tests"][-1]
    assert entry["score"] == entry["max_score"] == 0
    for text in entry["output"], (teacher.out / "ann/report.md").read_text("utf-8"):
        assert FINDING.screen in text and REPEAT in text


def test_the_command_names_the_kit_that_it_needs(teacher):
    search(teacher, FINDING)
    for name in "report.html", "report.md", "results.json":
        report = (teacher.out / "ann" / name).read_text("utf-8")
        assert f"with the kit of release {__version__}" in report


def test_a_finding_needs_review_until_the_teacher_has_decided(teacher):
    assert '1 student under "Needs review"' in search(teacher, FINDING)
    assert f"no check has: {ONE_VOTE}" in teacher.section("review")
    teacher.decide("ann,6,,,Seen it")
    assert "Needs review" not in search(teacher)


def test_a_search_goes_past_the_rules_that_the_checks_have_seen_broken(teacher):
    teacher.write("rubric.csv", f"{RUBRIC}6,old_terms_are_refused,90\n6,leader_stays,10\n")
    teacher.download("week6.zip", raft("ann", "# leader_stays: no"))
    search(teacher, NOTHING)
    assert teacher.machine.jobs[SIMULATION][0].ignored == ["heartbeats go on"]
    assert column(teacher) == [
        "nothing in 200 runs, ignoring 1 rule that the checks have seen broken"
    ]
    report = (teacher.out / "ann/report.md").read_text("utf-8")
    assert 'labs simulate . --lab 6 --runs 200 --ignore "heartbeats go on"' in report
    search(teacher)
    teacher.write("rubric.csv", f"{RUBRIC}6,old_terms_are_refused,100\n")
    search(teacher, NOTHING)
    assert column(teacher) == ["nothing in 200 runs"]


def test_the_summary_does_not_deny_a_bug_that_the_search_has_ignored(teacher):
    teacher.write("rubric.csv", f"{RUBRIC}6,old_terms_are_refused,90\n6,leader_stays,10\n")
    teacher.download("week6.zip", raft("ann", "# leader_stays: no"), raft("bob"))
    summary = "a further bug in 0 of 2 submissions (in 1, the search has ignored what the checks"
    assert summary in search(teacher, NOTHING, NOTHING)
    assert summary in teacher.section("simulation")


def test_only_a_run_of_its_lab_prints_the_summary(teacher):
    search(teacher, FINDING)
    assert "the simulation of lab 6" in teacher.grade("week6.zip")
    week1 = teacher.download("week1.zip", work("ann/"))
    assert "the simulation of lab 6" not in teacher.grade(week1, "--labs", "1")
    assert "a bug in 1 of 1 submission" in teacher.section("simulation")


def test_a_finding_that_repeats_a_check_needs_no_review(teacher):
    teacher.write("rubric.csv", f"{RUBRIC}6,old_terms_are_refused,90\n6,leader_stays,10\n")
    teacher.download("week6.zip", raft("ann", "# leader_stays: no"))
    repeat = Simulation(1, "A leader's heartbeats go on (R9 of lab 6)")
    assert "Needs review" not in search(teacher, repeat)


def test_a_searched_program_has_no_say_in_the_command(teacher):
    search(teacher, replace(FINDING, ignored=['"; ls "'], release="0; ls"))
    assert "; ls" not in (teacher.out / "ann/report.md").read_text("utf-8")


def test_without_the_option_nothing_is_searched_or_said(teacher):
    assert "simulat" not in teacher.grade("week6.zip")
    assert not teacher.machine.jobs[SIMULATION]
    assert "simulation" not in (teacher.out / "index.html").read_text("utf-8")
    assert teacher.table("summary.csv")[0][-1] == "unjudged"


def test_the_rules_are_ranked_among_the_programs_that_were_simulated(teacher):
    crashes = [Simulation(1, f"No exception escapes: KeyError in {name}") for name in "fg"]
    teacher.download("week6.zip", *map(raft, "abcde"))
    search(teacher, FINDING, *crashes, NOTHING, Simulation(obstacle="it starts a process"))
    assert {"nothing in 200 runs", "not simulated: it starts a process"} < set(column(teacher))
    ranking = teacher.section("simulation")
    assert "a bug in 3 of 4 submissions; 1 more not simulated" in ranking
    texts = "No exception escapes<", "(2 of 4)", ONE_VOTE, "(1 of 4)"
    assert sorted(texts, key=ranking.index) == list(texts)


def test_no_search_begins_before_the_last_check_has_ended(teacher, monkeypatch):
    order = []
    run = teacher.machine.run

    def noting(job, *arguments, **hooks):
        order.append(job.test)
        return run(job, *arguments, **hooks)

    monkeypatch.setattr(teacher.machine, "run", noting)
    teacher.download("week6.zip", *map(raft, "abcde"))
    search(teacher, *[NOTHING] * 5)
    assert order[-5:] == [SIMULATION] * 5


def test_graded_work_is_searched_without_its_checks_and_only_once(teacher):
    teacher.grade("week6.zip")
    search(teacher, FINDING)
    assert not teacher.graded
    search(teacher)
    teacher.write("rubric.csv", f"{RUBRIC}6,old_terms_are_refused,50\n")
    teacher.grade("week6.zip")
    search(teacher)
    assert teacher.marks() == {"ann": ["50"]}
    assert column(teacher) == [BROKEN]


def test_new_work_does_not_inherit_a_finding(teacher):
    teacher.download("week6.zip", raft("ann"), raft("bob"))
    search(teacher, FINDING, FINDING)
    teacher.grade(
        teacher.download("appeal.zip", raft("ann", "# with a lock")), "--reset", "simulate"
    )
    assert column(teacher) == ["not simulated: graded without --simulate", BROKEN]
    assert "1 of 1 submission; 1 more not simulated" in teacher.section("simulation")
    search(teacher, NOTHING, subs="appeal.zip")
    assert column(teacher) == ["nothing in 200 runs", BROKEN]


def test_a_search_that_was_broken_off_is_repeated_and_erases_nothing(teacher, monkeypatch):
    late = Outcome("unjudged", seen="the deadline has passed")
    assert "tries 1 again" in search(teacher, late)
    assert "labs simulate" not in (teacher.out / "ann/report.md").read_text("utf-8")
    assert column(teacher) == ["not simulated: the deadline has passed"]
    search(teacher, FINDING)
    monkeypatch.setattr(basis, "__version__", "next")
    search(teacher, late)
    assert column(teacher) == [BROKEN]
    search(teacher, NOTHING)
    assert column(teacher) == ["nothing in 200 runs"]


def test_a_group_is_searched_once_and_an_absent_lab_never(teacher):
    roster = teacher.write("class.csv", "Name,Group\nAnn,red\nBob,red\nCy,blue\n")
    teacher.download("week6.zip", raft("red"), work("blue/lab1/"))
    search(teacher, FINDING, more=("--roster", roster))
    assert column(teacher) == [BROKEN, BROKEN, ""]


def test_an_untouched_starter_is_no_bug_of_the_class(teacher):
    untouched = {f"bob/lab6/{name}": text for name, text in starter(6).items()}
    teacher.download("week6.zip", raft("ann"), untouched)
    search(teacher, FINDING)
    assert column(teacher) == [BROKEN, "not simulated: it is still the starter"]


def test_the_option_says_if_it_has_no_lab(teacher):
    week1 = teacher.download("week1.zip", work("ann/"))
    assert "only for labs 6, 6b and 6c" in search(teacher, subs=week1, more=("--labs", "1"))


@pytest.mark.parametrize("release", releases_since("1.8.0"))
def test_the_marks_of_an_earlier_release_stay_when_their_work_is_searched(teacher, release):
    teacher.resume("raft", release)
    search(teacher, FINDING)
    assert teacher.marks() == {"ann": ["10"]}
    assert column(teacher) == [BROKEN]
    assert "Explained it" in teacher.section("marks")


def test_a_finding_of_format_8_is_kept_and_names_its_own_kit(teacher):
    teacher.resume("simulated", "1.9.0")
    teacher.grade("week6.zip")
    assert column(teacher) == [BROKEN]
    assert ONE_VOTE in teacher.section("review")
    report = (teacher.out / "ann/report.md").read_text("utf-8")
    assert REPEAT in report and "kit of release 1.9.0" in report
