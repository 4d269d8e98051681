"""A sentence that a release has added to a task costs points only where the task had it."""

import functools
import json
import shutil
from typing import NamedTuple

import pytest

from labtools.catalog import PLAIN, TASKS, label
from labtools.grading.loader import known
from labtools.grading.submissions import DEFAULT_RUBRIC, read_rubric, tasks
from tests.grading.samples import put
from tests.support.releases import unpacked
from tests.tools.commands import labs, score

V1_3, V1_4 = "4223893", "16cfb94"
KIT_RUBRIC = "labtools/grading/rubric/rubric.json"


class Demand(NamedTuple):
    lab: int
    check: str
    words: str  # that 1.4.0 has added, as the check passes them to `Scene.waives`
    right: str  # a piece of the plain solution's server
    wrong: str  # what breaks only this demand in its place


DEMANDS = [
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


@pytest.fixture(scope="module")
def kit_of(tmp_path_factory):
    @functools.cache
    def written(release):
        folder = tmp_path_factory.mktemp(release)
        assert labs("kit", folder, cwd=unpacked(release)).returncode == 0
        return folder

    return written


def breaking(demand, folder, kit=None):
    """Write a solution that breaks a demand, beside the task of a kit."""
    shutil.copytree(PLAIN / f"lab{label(demand.lab)}", folder)
    if kit:
        shutil.copy(kit / f"lab{label(demand.lab)}/TASK.md", folder)
    source = (folder / "server.py").read_text("utf-8")
    assert source.count(demand.right) == 1
    return put(folder, {"server.py": source.replace(demand.right, demand.wrong)})


@pytest.mark.parametrize("demand", DEMANDS, ids=lambda demand: demand.check)
def test_today_s_task_and_rubric_both_have_the_words(demand):
    task = (TASKS / f"lab{label(demand.lab)}.md").read_text("utf-8")
    for text in task, known.get(demand.lab).checks[demand.check].sentence:
        assert demand.words.lower() in " ".join(text.lower().split())


@pytest.mark.slow
@pytest.mark.parametrize(
    "demand, starter, rubric, costs",
    [
        *((demand, V1_4, None, True) for demand in DEMANDS),
        *((demand, V1_3, None, False) for demand in DEMANDS),
        (QUICKEST, None, None, True),
        (QUICKEST, None, V1_3, False),
        (QUICKEST, V1_3, V1_4, True),  # An older task in the submission is no way out.
    ],
    ids=lambda value: getattr(value, "check", None),
)
def test_only_a_class_that_had_the_sentence_pays(demand, starter, rubric, costs, kit_of, tmp_path):
    work = breaking(demand, tmp_path / "work", starter and kit_of(starter))
    more = ["--rubric", kit_of(rubric) / KIT_RUBRIC] if rubric else []
    done = labs("check", label(demand.lab), work, "--only", demand.check, *more)
    (points, most), said = score(done), " ".join(done.stdout.split())
    assert points == (0 if costs else most), done.stdout
    assert (f'your task did not have: "{demand.words}"' in said) != costs


@pytest.mark.slow
def test_the_teacher_sees_what_a_submission_s_own_task_has_waived(kit_of, tmp_path):
    breaking(QUICKEST, tmp_path / "subs/ann/lab6", kit_of(V1_3))
    put(tmp_path, {"rubric.csv": f"lab,test,points\n6,{QUICKEST.check},2\n"})
    done = labs("grade", tmp_path / "subs", tmp_path / "out", "--rubric", tmp_path / "rubric.csv")
    assert "ann has 2 points" in done.stderr and "Needs review" in done.stderr
    assert "TASK.md in the submission lacks it" in (tmp_path / "out/index.html").read_text("utf-8")


def test_a_rubric_stands_for_the_task_only_if_it_has_sentences(tmp_path):
    def task(**more):
        row = {"lab": 1, "test": "start_is_acked", "points": 1, **more}
        path = put(tmp_path, {"rubric.json": json.dumps([row])}) / "rubric.json"
        return tasks.of_class(1, path, read_rubric(path))

    assert (task(), task(sentence="Answer.")) == ("", "Answer.")


@pytest.mark.parametrize(
    "content", [b"", b"My notes", b"\xff\x00\x81", b"**R1.** " * 20_000], ids=len
)
def test_a_file_that_is_no_task_waives_nothing(content, tmp_path):
    assert tasks.handed_in(put(tmp_path, {"TASK.md": content})) == ""


def test_a_variation_has_its_own_task_also_in_a_kit(monkeypatch):
    monkeypatch.setattr(known, "_loaded", dict(known._loaded))
    lab = known.load(TASKS.parent / "examples/raft")
    task = tasks.of_class(lab.id, DEFAULT_RUBRIC, lab.rubric())
    assert task.startswith("# Leader election") and "TASK.md" in lab.bundle()
