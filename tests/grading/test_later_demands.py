"""A sentence that a release has added to a task costs points only where the task had it."""

import functools
import json
import shutil
from typing import NamedTuple

import pytest

from labtools import __version__
from labtools.catalog import REPLICATION, TASKS, label, plain_folder
from labtools.course import kit, rubric
from labtools.datatypes.editions import LATER_RULES
from labtools.grading.loader import known
from labtools.grading.submissions import DEFAULT_RUBRIC, Unusable, read_rubric, tasks
from labtools.grading.submissions.rubrics import load_rubric
from tests.grading.samples import put
from tests.semester.released import unpack_handout
from tests.support.edits import copy_to_edit
from tests.tools.commands import labs, score

V1_3 = "1.3.0"
V1_4 = "1.4.0"
V1_9 = "1.9.0"
KIT_RUBRIC = "labtools/grading/rubric/rubric.json"


class Demand(NamedTuple):
    lab: int
    check: str
    words: str  # that a release has added, as the check passes them to `Scene.waives`
    right: str  # a piece of the plain solution's server
    wrong: str  # what breaks only this demand in its place


DEMANDS = [  # of 1.4.0
    Demand(
        1,
        "short_silence_is_survived",
        "A duplicate ends a silence too",
        "if client in sessions:",
        "if client in sessions and message.startswith(b'd | %d ' % sessions[client].next_seqno):",
    ),
    Demand(
        6,
        "votes_reset_the_timer",
        "a vote that it refuses does not",
        "            if result:",
        "            self.reset_timer()\n            if result:",
    ),
    Demand(
        6,
        "heartbeats_are_sent_every_50_ms",
        "also while other peers do not answer, and after a call has failed",
        "reply = method(request, CALL_TIMEOUT)",
        "with self.lock:\n                    reply = method(request, CALL_TIMEOUT)",
    ),
]
QUICKEST = DEMANDS[1]
LATE_ANSWER = Demand(
    3,
    "server_passes_messages_on",
    "A late answer must not wait for the next line",
    "ready = dict(poller.poll())",
    "ready = [worker_outputs if worker_outputs.poll(500) else client_inputs]",
)


@pytest.fixture(scope="module")
def kit_of(tmp_path_factory):
    @functools.cache
    def written(release):
        return unpack_handout(release, "kit", tmp_path_factory.mktemp(release))

    return written


def breaking(demand, folder, kit=None):
    """Write a solution that breaks a demand, beside the task of a kit."""
    copy_to_edit(plain_folder(demand.lab), folder)
    if kit:
        shutil.copy(kit / f"lab{label(demand.lab)}/TASK.md", folder)
    source = (folder / "server.py").read_text("utf-8")
    assert source.count(demand.right) == 1
    return put(folder, {"server.py": source.replace(demand.right, demand.wrong)})


@pytest.mark.parametrize("demand", [*DEMANDS, LATE_ANSWER], ids=lambda demand: demand.check)
def test_today_s_task_and_rubric_both_have_the_words(demand):
    assert demand.words in LATER_RULES[demand.lab]
    task = (TASKS / f"lab{label(demand.lab)}.md").read_text("utf-8")
    for text in task, known.get(demand.lab).checks[demand.check].sentence:
        assert demand.words.lower() in " ".join(text.lower().split())


@pytest.mark.slow
@pytest.mark.parametrize(
    "demand, starter, rubric, costs",
    [
        *((demand, V1_4, None, True) for demand in DEMANDS),
        *((demand, None, V1_3, False) for demand in DEMANDS),
        (QUICKEST, None, None, True),
        (QUICKEST, V1_3, None, True),
        (QUICKEST, V1_3, V1_4, True),  # An older task in the submission is no way out.
    ],
    ids=lambda value: getattr(value, "check", None),
)
def test_only_a_class_that_had_the_sentence_pays(demand, starter, rubric, costs, kit_of, tmp_path):
    work = breaking(demand, tmp_path / "work", starter and kit_of(starter))
    more = ["--rubric", kit_of(rubric) / KIT_RUBRIC] if rubric else []
    done = labs("check", label(demand.lab), work, "--only", demand.check, *more)
    points, most = score(done)
    said = " ".join(done.stdout.split())
    assert points == (0 if costs else most), done.stdout
    assert (f'was not charged: "{demand.words}"' in said) != costs


@pytest.mark.slow
def test_a_translation_waives_a_rule_in_the_open_until_the_edition_is_set(tmp_path):
    breaking(QUICKEST, tmp_path / "subs/ann/lab6")
    rubric = f"lab,test,points,sentence\n6,{QUICKEST.check},2,Eine verweigerte Stimme nicht.\n"
    put(tmp_path, {"de.csv": rubric, "out/overrides.csv": "submission,lab,comment\nann,6,Gut"})
    command = "grade", tmp_path / "subs", tmp_path / "out", "--rubric", tmp_path / "de.csv"
    command += ("--no-sandbox",)
    said = labs(*command).stderr
    assert "ann has 2 points" in said and "waived for ann" in said and "--task-edition" in said
    assert "did not have" not in (tmp_path / "out/ann/report.md").read_text("utf-8")
    said = labs(*command, "--task-edition", "1.4").stderr
    assert "changed from 2 to 0 (task edition)" in said and "waived" not in said


@pytest.mark.slow
def test_an_older_edition_waives_a_rule_whatever_the_wording(tmp_path):
    demand = QUICKEST
    work = breaking(demand, tmp_path / "work")
    more = ["--task-edition", "1.3.0"]
    done = labs("check", label(demand.lab), work, "--only", demand.check, *more)
    assert done.returncode == 0, done.stdout
    assert f'your task did not have: "{demand.words}"' in " ".join(done.stdout.split())


@pytest.mark.slow
@pytest.mark.parametrize("edition, points", [("1.9.0", 10), ("1.10.0", 0)])
def test_a_held_answer_is_named_and_costs_from_1_10_on(edition, points, tmp_path):
    work = breaking(LATE_ANSWER, tmp_path / "work")
    done = labs("check", 3, work, "--only", LATE_ANSWER.check, "--task-edition", edition)
    assert score(done) == (points, 10), done.stdout
    assert "only after a client had sent a further line" in " ".join(done.stdout.split())


@pytest.mark.parametrize("release", [V1_3, V1_9])
def test_the_rubric_of_an_earlier_kit_lets_an_answer_wait(release, kit_of):
    kit = kit_of(release)
    assert lacking(kit / KIT_RUBRIC, 3)[0] == 1
    todays = tasks.of_class(3, load_rubric(DEFAULT_RUBRIC))
    assert todays.lacking == []


def lacking(path, lab=6, edition=""):
    """Return how many rules a rubric waives, and its edition."""
    task = tasks.of_class(lab, load_rubric(path), edition)
    return len(task.lacking), task.edition


def translated(path, **more):
    rows = [row | {"sentence": "Ein Satz."} | more for row in json.loads(path.read_bytes())]
    return put(path.parent, {"de.json": json.dumps(rows)}) / "de.json"


def test_a_new_rubric_has_its_edition_and_the_option_overrules_it(tmp_path):
    rubric.main([str(tmp_path / "new.json")])
    german = translated(tmp_path / "new.json")
    assert lacking(german) == (0, __version__)
    assert [lacking(german, lab, "1.4.0")[0] for lab in (1, 6, REPLICATION)] == [1, 0, 2]
    assert [lacking(german, 1, edition)[0] for edition in ("1.5.0", "1.6.0")] == [1, 0]
    assert lacking(german, REPLICATION, "1.6.0") == (0, "1.6.0")
    rubric.main([str(tmp_path / "old.json"), "--task-edition", "1.3"])
    assert lacking(tmp_path / "old.json") == (2, "1.3.0")


def test_a_kit_has_its_edition_but_an_autograder_does_not_guess_one(tmp_path, capsys):
    rubric.main([str(tmp_path / "new.json"), "--labs", "6"])
    german = "--rubric", str(translated(tmp_path / "new.json", task_edition=""))
    kit.main([str(tmp_path / "kit"), *german])
    assert lacking(tmp_path / "kit" / KIT_RUBRIC) == (0, __version__)
    kit.main([str(tmp_path / "a.zip"), "--gradescope", *german])
    shutil.unpack_archive(tmp_path / "a.zip", tmp_path / "zip")
    assert lacking(tmp_path / "zip" / KIT_RUBRIC) == (2, "")
    assert capsys.readouterr().err.count("--task-edition") == 2


@pytest.mark.parametrize("edition", ["new", "14", "99.0.0", "01.04.2000", "1.5.0"])
def test_an_unknown_or_second_edition_is_refused(edition, tmp_path):
    rows = f"lab,test,points,task_edition\n1,start_is_acked,1,1.4\n1,file_is_saved,1,{edition}\n"
    with pytest.raises(Unusable, match="line 3: .*edition"):
        read_rubric(put(tmp_path, {"rubric.csv": rows}) / "rubric.csv")


def test_the_edition_1_10_as_a_number_is_not_1_1(tmp_path):
    rows = '[{"lab": 1, "test": "start_is_acked", "points": 1.5, "task_edition": 1.10}]'
    (test,) = read_rubric(put(tmp_path, {"rubric.json": rows}) / "rubric.json")
    assert (test.task_edition, test.points) == ("1.10.0", 1.5)


def test_a_rubric_stands_for_the_task_only_if_it_has_sentences(tmp_path):
    def task(**more):
        row = {"lab": 1, "test": "start_is_acked", "points": 1, **more}
        path = put(tmp_path, {"rubric.json": json.dumps([row])}) / "rubric.json"
        return tasks.of_class(1, load_rubric(path)).text

    assert (task(), task(sentence="Answer.")) == ("", "Answer.")


@pytest.mark.parametrize("setting, waived", [("task_edition", 0), ("# task_edition", 2)])
def test_a_variation_s_words_decide_only_without_an_edition(setting, waived, tmp_path):
    folder = copy_to_edit(TASKS.parent / "examples/raft", tmp_path / "raft")
    checks = (folder / "checks.py").read_text("utf-8").replace("task_edition", setting)
    lab = known.load(put(folder, {"checks.py": checks}))
    rubric.main([str(tmp_path / "new.json"), "--labs", str(folder)])
    for path in DEFAULT_RUBRIC, tmp_path / "new.json":
        assert lacking(path, lab.id)[0] == waived
    assert "TASK.md" in lab.bundle()
