"""A teacher's own lab: the one that docs/teachers/authoring.md teaches, through every command."""

import json
import re
import shutil
import zipfile

import pytest

from labtools.__main__ import main
from labtools.catalog import ROOT
from labtools.course.files import write_missing
from labtools.course.starter import starter
from labtools.datatypes.files import Unusable
from labtools.grading.engine.options import Options
from labtools.grading.loader import known
from labtools.grading.submissions import find, pack
from tests.support.edits import change, sides_of
from tests.tools.commands import labs, python, score
from tests.tools.twice import solved

WHOLE_PAGE = (ROOT / "docs/teachers/authoring.md").read_text("utf-8")
PAGE, _ = WHOLE_PAGE.split("\n## Reference for authors\n")  # the guide
FILES = dict(re.findall(r"(?ms)^`counter/(\S+)`.*?\n\n```\w+\n(.*?)^```", PAGE))
SECRET = "self.total += request.n"


@pytest.fixture
def counter(tmp_path):
    write_missing(FILES, tmp_path / "counter")
    return tmp_path / "counter"


def add_to_the_checks(counter, source):
    checks = counter / "checks.py"
    checks.write_text(f"from labtools.author import *\n{source}\n{checks.read_text()}")


def add_the_crash(counter):
    """Apply the guide's diffs."""
    for file, diff in re.findall(r"(?s)Change `(\S+)`.*?```diff\n(.*?)```", PAGE):
        for hunk in diff.split("@@\n"):
            old, new = sides_of(hunk)
            change(counter / file, old, new)


@pytest.mark.slow
def test_the_example_is_sound(tmp_path):
    assert main(["author", "new", str(tmp_path / "mylab")]) == 0
    assert known.load(tmp_path / "mylab").id == "mylab"
    done = labs("author", "check", tmp_path / "mylab")
    assert done.returncode == 0, done.stdout


@pytest.mark.slow
def test_the_lab_is_sound_after_all_steps_of_the_guide(counter):
    add_the_crash(counter)
    with (counter / "checks.py").open("a") as checks:
        checks.writelines(re.findall(r"(?s)to `checks.py`:\n\n```python\n(.*?)```", PAGE))
    done = labs("author", "check", counter)
    assert done.returncode == 0 and "passes every check: 140" in done.stdout, done.stdout


@pytest.mark.slow
def test_the_table_of_the_guide_counts_the_rows_that_pass(counter, tmp_path):
    add_the_crash(counter)
    add_to_the_checks(counter, re.search(r"(?s)from itertools.*?\n(?=```)", PAGE)[0])
    submission = solved(counter, tmp_path / "mine")
    change(submission / "server.py", "self.file))", "self.file)); open(self.file.name, 'w')")
    done = labs("check", counter, submission, "--only", "any_total")
    assert "4 of 8 test cases pass" in done.stdout


@pytest.mark.slow
@pytest.mark.parametrize("adds, points", [("self.total = request.n", 50), ("pass", 20)])
def test_the_guide_excuses_a_wrong_sum_but_no_empty_reply(counter, tmp_path, adds, points):
    submission = solved(counter, tmp_path / "mine")
    change(submission / "server.py", SECRET, adds)
    assert score(labs("check", counter, submission)) == (points, 100)


REPLICAS_PROTO = """
syntax = "proto3";
service Counter { rpc Add(Amount) returns (Sum); rpc Replicate(Amount) returns (Sum); }
message Amount { int64 n = 1; int64 id = 2; }
message Sum { int64 total = 1; }
"""
REPLICA = """
import concurrent.futures, contextlib, sys, grpc, counter_pb2 as pb, counter_pb2_grpc as rpc
peers, amounts = sys.argv[2].split(","), {}

class Counter:
    def Replicate(self, request, context):
        amounts[KEY] = request.n
        return pb.Sum(total=sum(amounts.values()))

    def Add(self, request, context):
        for peer in peers:
            with contextlib.suppress(grpc.RpcError):
                rpc.CounterStub(grpc.insecure_channel(peer)).Replicate(request, 1)
        return self.Replicate(request, context)

server = grpc.server(concurrent.futures.ThreadPoolExecutor(8))
rpc.add_CounterServicer_to_server(Counter(), server)
server.add_insecure_port(peers.pop(int(sys.argv[1])))
server.start()
server.wait_for_termination()
"""


@pytest.mark.slow
@pytest.mark.parametrize("key, points", [("request.id", 10), ("len(amounts)", 0)])
def test_the_last_step_of_the_guide_finds_a_retry_that_counts_twice(tmp_path, key, points):
    files = {
        "TASK.md": "# Replicas",
        "checks.py": re.findall(r"(?s)```python\n(.*?)```", PAGE)[-1],
        "given/counter.proto": REPLICAS_PROTO,
    }
    write_missing(files, tmp_path / "replicas")
    write_missing({"node.py": REPLICA.replace("KEY", key)}, tmp_path / "mine")
    assert score(labs("check", tmp_path / "replicas", tmp_path / "mine")) == (points, 10)


@pytest.mark.slow
@pytest.mark.parametrize("flushes, points", [(True, 20), (False, 0)])
def test_a_kill_shows_a_missing_flush_but_no_missing_fsync(counter, tmp_path, flushes, points):
    add_the_crash(counter)
    submission = solved(counter, tmp_path / "mine")
    change(submission / "server.py", "os.fsync(self.file.fileno())", "pass")
    change(submission / "server.py", "flush=True", f"flush={flushes}")
    assert score(labs("check", counter, submission, "--only", "R4")) == (points, 20)


@pytest.mark.slow
def test_author_check_names_a_milestone_that_tests_nothing(counter):
    change(counter / "solution/server.py", "Milestone 2", "Milestone 1")
    done = labs("author", "check", counter)
    assert done.returncode == 1 and "ok   the solution passes every check: 100" in done.stdout
    assert re.findall("(?m)^FAIL (.*)", done.stdout) == [
        "not shown that milestone 2 fails before its gaps are filled"
    ]


@pytest.mark.slow
def test_author_check_names_a_check_that_the_starter_passes(counter):
    refused = '.status("Add", -1), "INVALID_ARGUMENT"'
    change(counter / "checks.py", refused, '.attempt("Add", -1)[1], None')
    done = labs("author", "check", counter)
    assert "20 of 100 points, and it passes negative_amount_is_refused" in done.stdout


@pytest.mark.slow
def test_an_error_in_a_check_is_shown_and_not_judged(counter, tmp_path):
    submission = solved(counter, tmp_path / "mine")
    change(counter / "checks.py", ".status(", ".state(")
    done = labs("check", counter, submission, "--only", "R2")
    assert done.returncode == 2 and "FAIL" not in done.stdout
    assert re.search(r'(?s)File "checks.py", line \d+.*\.state\(.*AttributeError', done.stdout)


@pytest.mark.slow
@pytest.mark.linux
def test_a_program_cannot_read_the_solution_and_gets_the_given_files(counter, tmp_path):
    submission = solved(counter, tmp_path / "mine")
    (submission / "counter.proto").write_text("spoiled")
    look = f"import os; assert os.system('cat {counter / 'solution/server.py'} >/dev/null 2>&1')\n"
    change(submission / "server.py", "import sys\n", f"{look}import sys\n")
    done = labs("check", counter, submission, "--only", "R1")
    if "no sandbox" in done.stderr:
        pytest.skip(done.stderr)
    assert score(done) == (50, 50), done.stdout


@pytest.mark.slow
def test_a_class_is_graded_and_an_invariant_caps_the_mark(counter, tmp_path):
    invariant = re.search(r"(?s)def totals_differ.*?\n(?=@check)", PAGE)[0]
    add_to_the_checks(counter, invariant)
    stated = 'points=5, invariants=[totals_differ], outcome="a lost update", '
    change(counter / "checks.py", "points=20, ", stated)
    solved(counter, tmp_path / "subs/ann/week 7")
    bobs = solved(counter, tmp_path / "subs/bob/counter")
    change(bobs / "server.py", SECRET, f"{SECRET} * (self.total != 5 or request.n != 1)")
    options = "--labs", counter, "--seed", 1, "--no-sandbox"
    labs("grade", tmp_path / "subs", tmp_path / "out", *options)
    ann = json.loads((tmp_path / "out/ann/results.json").read_text())
    bob = json.loads((tmp_path / "out/bob/results.json").read_text())
    assert (ann["score"], bob["score"]) == (85, 50)
    assert "have seen a lost update" in (tmp_path / "out/bob/report.html").read_text("utf-8")


@pytest.mark.slow
@pytest.mark.parametrize(
    "body, score, reason",
    [
        ("history.of(Datagram)", 100, "passed, but no run had a record for this invariant: blind"),
        ("return NothingToJudge()", None, "no run had anything to judge by this rule: blind"),
    ],
)
def test_an_invariant_that_has_seen_nothing_needs_review(counter, tmp_path, body, score, reason):
    add_to_the_checks(counter, f"def blind(history):\n    {body}\n")
    change(counter / "checks.py", "points=20, ", "points=20, invariants=[blind], ")
    solved(counter, tmp_path / "subs/ann")
    labs("grade", tmp_path / "subs", tmp_path / "out", "--labs", counter, "--no-sandbox")
    assert json.loads((tmp_path / "out/ann/results.json").read_text())["score"] == score
    assert reason in (tmp_path / "out/index.html").read_text("utf-8")


@pytest.mark.slow
def test_a_kit_has_no_solution_and_checks_by_the_lab_s_name(counter, tmp_path):
    (counter / "old_server.py").write_text(SECRET)
    kit = tmp_path / "kit"
    assert main(["kit", str(kit), "--labs", str(counter)]) == 0
    assert not [path for path in kit.rglob("*.*") if path.is_file() and SECRET in path.read_text()]
    task = (kit / "counter/TASK.md").read_text()
    assert "| 2 | the error | `negative_amount_is_refused` |" in task
    (kit / "counter/server.py").unlink()
    solved(counter, kit / "counter")
    assert score(labs("check", "counter", "counter", "--only", "R1", cwd=kit)) == (50, 50)


@pytest.mark.slow
def test_gradescope_grades_it(counter, tmp_path):
    main(["kit", "--gradescope", str(tmp_path), "--labs", str(counter)])
    with zipfile.ZipFile(tmp_path / "autograder.zip") as archive:
        archive.extractall(tmp_path / "source")
        command = archive.read("run_autograder").decode().partition("bin/python")[2].split()
    solved(counter, tmp_path / "submission")
    python(*command, "--root", tmp_path, cwd=tmp_path / "source")
    assert json.loads((tmp_path / "results/results.json").read_text())["score"] == 100


@pytest.mark.slow
def test_a_dask_worker_gets_the_lab_with_its_task(counter, tmp_path):
    spread = pytest.importorskip(
        "labtools.semester.commands.dask_workers", reason="needs the extra `cluster`"
    )
    work = pack(solved(counter, tmp_path / "mine"))
    lab = known.load(counter)
    options = Options([lab.id], lab.rubric()[:1])
    sent = spread._own_labs(options)
    shutil.rmtree(counter)
    with spread._machine():
        [result], _ = spread.task(work, options, spread.edition(), sent)
    spread._machine.cache_clear()
    assert result.score == 50 and SECRET not in str(sent)


def test_author_check_names_a_gap_without_a_check(counter, capsys):
    change(counter / "checks.py", '@check(points=20, requirement="R2", milestone=2)', "")
    assert main(["author", "check", str(counter)]) == 2
    assert "milestone 2 has a gap but no check" in capsys.readouterr().err


@pytest.mark.parametrize("name, files", [("counter", []), ("week 2", ["counter.proto"])])
def test_of_two_folders_with_a_server_the_name_or_a_given_file_tells(
    counter, tmp_path, name, files
):
    work = dict.fromkeys([f"{name}/{file}" for file in ["server.py", *files]], "import grpc")
    write_missing(work | {"a/server.py": "import socket"}, tmp_path / "ann")
    known.load(counter)
    found = find(tmp_path / "ann")["counter"]
    assert (found.folder.name, found.notes) == (name, [])


def test_its_rubric_is_written_and_read(counter, tmp_path, capsys):
    rubric = str(tmp_path / "rubric.json")
    assert main(["rubric", rubric, "--labs", str(counter)]) == 0
    assert main(["check", str(counter), "--list", "--rubric", rubric]) == 0
    assert "R2 A negative amount is an invalid argument" in capsys.readouterr().out


def test_a_given_file_of_any_kind_is_handed_out_whole(counter, tmp_path):
    data = bytes(range(256)) + b"\r\n"
    (counter / "given/sample.bin").write_bytes(data)
    assert main(["new", str(counter), str(tmp_path / "mine")]) == 0
    assert (tmp_path / "mine/sample.bin").read_bytes() == data


@pytest.mark.parametrize(
    "file, old, new, complaint",
    [
        ("checks.py", "import Lab,", "import Lap,", r'checks.py", line 1'),
        ("checks.py", 'Lab("counter"', 'Lab("lab7"', "a word in lower case"),
        ("checks.py", "lab = ", "", "one `lab = Lab"),
        ("checks.py", "=30", '=30, excused_by="add"', "excused by add, which is no check"),
        ("checks.py", "=30", '=30, excused_by="concurrent_adds_all_count"', "excuse each other"),
        ("checks.py", '(points=20, requirement="R2", milestone=2)', "", r"as in @check\(points"),
        ("checks.py", "points=50", "points=-1", "points must be"),
        ("checks.py", "server.py PORT", "main.py PORT", "main.py is neither in"),
        ("checks.py", "\nlab = ", "from .solution import notes\nlab = ", "no kit may have"),
        ("solution/server.py", "# Milestone 1:", "# milestone 1:", "expected `# Milestone K"),
        ("solution/server.py", "# End.\n", "\n", "no `# End.` after"),
        ("solution/server.py", "# Milestone 1: ", "# ", "no `# Milestone K"),
        ("solution/server.py", "# ", "# - ", "students would get all of it"),
    ],
)
def test_a_mistake_in_the_lab_is_named(counter, file, old, new, complaint):
    (counter / "solution/notes.py").touch()
    change(counter / file, old, new)
    with pytest.raises(Unusable, match=complaint):
        lab = known.load(counter)
        starter(lab.id)
        lab.bundle()
