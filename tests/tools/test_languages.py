"""A teacher's lab in C, JavaScript or Java, through every command."""

import json
import os
import shutil
import subprocess
import sys

import pytest

from labtools import sandbox
from labtools.__main__ import main
from labtools.author import Lab
from labtools.course.files import write_missing
from labtools.course.starter import starter
from labtools.datatypes.files import Unusable
from labtools.datatypes.jobs import BUILD, Job
from labtools.grading.engine.options import Options
from labtools.grading.loader import gaps, known, recipes
from labtools.grading.runner import building, judge
from labtools.grading.submissions import find, pack
from tests.grading.scripted import scores
from tests.support.edits import change
from tests.support.similarity import needs_copydetect
from tests.tools.commands import labs, python, score
from tests.tools.twice import LABS, C, solved, write_lab

pytestmark = pytest.mark.linux
SECRET = "return n + n + 0 * SIZE;"


@pytest.fixture
def lab(tmp_path):
    return write_lab(tmp_path, "make")


@pytest.fixture
def submission(lab, tmp_path):
    return solved(lab, tmp_path / "mine")


def said(done):
    return " ".join(done.stdout.split())


@pytest.mark.slow
@pytest.mark.parametrize("tool", LABS)
def test_the_lab_is_sound_and_its_starter_shows_an_open_gap(tool, tmp_path):
    lab = write_lab(tmp_path, tool)
    done = labs("author", "check", lab)
    assert done.returncode == 0, done.stdout + done.stderr
    done = labs("check", lab, solved(lab, tmp_path / "mine", 0), "--milestone", 1, "-v")
    assert 'fill in the gaps marked "TODO milestone 1"' in said(done)
    assert f"start: {LABS[tool][0].removesuffix('PORT')}" in done.stdout
    assert "python" not in done.stdout.lower() and "It was tried" not in done.stdout


@pytest.mark.slow
def test_a_compiler_s_error_is_the_one_reason_even_beside_a_right_binary(lab, submission):
    subprocess.run(["make", "-s"], cwd=submission, check=True)
    change(submission / "server.c", SECRET, "return unknown;")
    done = labs("check", lab, submission)
    assert done.returncode == 1 and score(done) == (0, 100)
    assert "The build fails: make" in done.stdout and done.stdout.count("error:") == 1
    assert "fix the first error of the build" in said(done)


@pytest.mark.slow
def test_all_checks_get_what_one_build_has_made(lab, submission):
    change(submission / "Makefile", "server.c\n\t", "server.c\n\tdate +%N > stamp\n\t")
    remark = "(scene):\n    scene.remark((scene.folder / 'stamp').read_text())\n"
    change(lab / "checks.py", "(scene):\n", remark)
    done = labs("check", lab, submission)
    assert score(done) == (100, 100) and done.stdout.count("Remark") == 1


@pytest.mark.slow
def test_a_segmentation_fault_is_named_and_tried_once(lab, submission):
    change(submission / "server.c", SECRET, "return *(volatile int *)0;")
    done = labs("check", lab, submission, "--milestone", 1)
    assert "has crashed: segmentation fault" in said(done) and "It was tried" not in done.stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    "file, old, new",
    [
        ("twice/checks.py", '"make"', '"absent-tool"'),
        ("twice/checks.py", '"./server', '"absent-tool server'),
        ("mine/Makefile", "\tcc", "\tabsent-tool"),
    ],
)
def test_a_missing_tool_is_not_judged(lab, submission, tmp_path, file, old, new):
    change(tmp_path / file, old, new)
    done = labs("check", lab, submission)
    assert done.returncode == 2 and "needs absent-tool" in said(done), done.stdout


@pytest.mark.slow
@pytest.mark.parametrize("needs, status", [("lib/part", 0), ("../settings", 2)])
def test_a_tool_below_a_hidden_folder_works_or_is_not_judged(
    lab, submission, tmp_path, needs, status
):
    top = tmp_path / "tool"
    script = f'#!/bin/sh\ncat {top / needs} && exec make "$@"\n'
    write_missing({"bin/maker": script, needs: ""}, top)
    (top / "bin/maker").chmod(0o755)
    change(lab / "checks.py", '"make"', '"maker"')
    variables = os.environ | {"PATH": f"{top / 'bin'}:{os.environ['PATH']}"}
    done = python("-m", "labtools", "check", lab, submission, env=variables)
    if "chroot" in done.stderr or "no sandbox" in done.stderr:
        pytest.skip(done.stderr)
    assert done.returncode == status and ("cannot run" in said(done)) == bool(status), done.stdout


@pytest.mark.slow
def test_a_link_that_the_build_makes_does_not_bring_the_solution(lab, submission):
    link = f"ln -s {lab}/solution/server.c link"
    change(submission / "Makefile", "server.c\n\t", f"server.c\n\t{link}\n\t")
    absent = "(scene):\n    expect((scene.folder / 'link').exists(), False)\n"
    change(lab / "checks.py", "(scene):\n", absent)
    assert score(labs("check", lab, submission)) == (100, 100)


@pytest.mark.slow
def test_the_chroot_that_has_only_python_leaves_it_not_judged(lab, submission):
    before = ["setpriv", "--bounding-set=-sys_admin,-sys_ptrace"]
    if subprocess.run(["env", *before, "chroot", "/", "true"], capture_output=True).returncode:
        pytest.skip("this machine cannot imitate a plain container")
    done = python("-m", "labtools", "check", lab, submission, before=before)
    assert done.returncode == 2 and "needs more than Python" in said(done)


@pytest.mark.slow
@pytest.mark.parametrize(
    "makefile, status, seen",
    [
        ("all:\n\ttrue\n", "failed", "it has not made ./server"),
        ("all:\n\tsleep 300\n", "unjudged", "`make` has not ended within"),
    ],
)
def test_a_build_must_end_and_make_the_program(
    lab, submission, monkeypatch, makefile, status, seen
):
    (submission / "Makefile").write_text(makefile)
    home = submission.with_name("home")
    home.mkdir()
    monkeypatch.setattr(building, "kill_all", lambda processes: None)  # They are pytest's here.
    monkeypatch.setattr(judge.Delays, "_tick", lambda delays: None)  # It ends with its process.
    if status == "unjudged":
        monkeypatch.setattr(building, "BUILD_TIME", 0.1)
    job = Job(
        "twice", BUILD, str(submission), isolation=sandbox.NONE, home=str(home), source=str(lab)
    )
    outcome = judge.judge(job)
    assert outcome.status == status and seen in outcome.seen


@pytest.mark.slow
def test_a_class_is_graded_with_an_override_and_a_new_binary_is_no_new_work(lab, tmp_path):
    anns = solved(lab, tmp_path / "subs/ann/week 7")
    change(solved(lab, tmp_path / "subs/bob") / "server.c", "argv[1]", "argv[2]")
    override = "submission,lab,command\nbob,twice,./server --port {port}\n"
    out = tmp_path / "out"
    write_missing({"overrides.csv": override}, out)
    for binary in (b"\x7fELF 1", b"\x7fELF 2"):
        (anns / "server").write_bytes(binary)
        done = labs("grade", tmp_path / "subs", out, "--labs", lab)
        assert scores(out) == {"ann": 100, "bob": 100}, done.stdout + done.stderr
    [work] = json.loads((out / "record/ann.json").read_text())["works"]
    assert set(work["sources"]) == {"server.c", "size.h"}


@pytest.mark.slow
def test_a_kit_has_no_solution_and_checks_the_lab(lab, tmp_path):
    kit = tmp_path / "kit"
    assert main(["kit", str(kit), "--labs", str(lab)]) == 0
    assert not [path for path in kit.rglob("*") if path.is_file() and SECRET in path.read_text()]
    (kit / "twice/server.c").write_text(C)
    assert score(labs("check", "twice", "twice", cwd=kit)) == (100, 100)


@pytest.mark.slow
def test_a_dask_worker_builds_it(lab, submission):
    spread = pytest.importorskip(
        "labtools.semester.commands.dask_workers", reason="needs the extra `cluster`"
    )
    options = Options(["twice"], known.load(lab).rubric())
    sent = spread._own_labs(options)
    shutil.rmtree(lab)
    with spread._machine():
        [result], _ = spread.task(pack(submission), options, spread.edition(), sent)
    spread._machine.cache_clear()
    assert result.score == 100 and SECRET not in str(sent)


def test_a_starter_has_each_text_file_but_no_binary_and_no_backup(lab):
    shutil.copy(sys.executable, lab / "solution/server")
    write_missing(dict.fromkeys(["server.c~", ".server.c.swp", "server.i"], C), lab / "solution")
    assert set(starter(known.load(lab).id)) == {"TASK.md", "Makefile", "server.c", "size.h"}


def test_an_unmarked_copy_of_the_solution_is_refused(lab):
    (lab / "solution/old.c").write_text(gaps.solved(C))
    with pytest.raises(Unusable, match="old.c has no gap, and shows what the gaps of server.c"):
        starter(known.load(lab).id)


def test_work_is_preferred_to_an_untouched_starter(lab, tmp_path):
    solved(lab, tmp_path / "ann/twice", 0)
    solved(lab, tmp_path / "ann/final")
    assert find(tmp_path / "ann")["twice"].folder.name == "final"


@needs_copydetect
def test_similarity_sees_through_new_names_and_comments_in_c():
    copy = C.replace("listener", "fd").replace("double it", "mine")
    from labtools.semester.similarity.fingerprints import Reducer, runs_in

    runs = runs_in([Reducer({}).reduce("a.c", C)]).tolist()
    assert runs and runs == runs_in([Reducer({}).reduce("b.c", copy)]).tolist()


@pytest.mark.parametrize(
    "name, source, expected",
    [
        ("a.hs", "-- Milestone 1: a.\nb\n-- End. Starter: c", "-- TODO milestone 1: a.\nc\n"),
        ("Makefile", "# Milestone 1: a.\nb\n# End.", "# TODO milestone 1: a.\n\n"),
        ("a.c", "/* Milestone 1: a. */\nint b;\n/* End. */", "/* TODO milestone 1: a. */\n\n"),
        (
            "a.c",
            "/* Milestone 1: a */\nb\n/* End. Starter: c; */",
            "/* TODO milestone 1: a */\nc;\n",
        ),
    ],
)
def test_a_gap_is_written_in_its_file_s_language(name, source, expected):
    assert gaps.solved(source, 0, name) == expected


def test_a_gap_in_c_brings_the_headers_that_it_needs():
    bare = gaps.solved("int f() {\n  // Milestone 1: a.\n  return 1;\n  // End.\n}\n", 0, "a.c")
    assert bare.startswith("#include <stdio.h>\n#include <stdlib.h>\nint f()")


@pytest.mark.parametrize("mark", ["/* milestone 1: a */", "(* Milestone 1: a *)", "--Milestone 1:"])
def test_a_mark_that_is_not_understood_is_refused(mark):
    with pytest.raises(ValueError, match="expected `# Milestone K"):
        gaps.solved(f"{mark}\nsecret\n", 0, "a.ml")


@pytest.mark.parametrize(
    "line, files, launcher, source",
    [
        ("./server --port PORT", "server.h server.c", "./server", "server.c"),
        ("./server a.txt PORT", "a.txt main.c", "./server", "main.c"),
        ("java -Xss1m my.Server PORT", "A.java my/Server.java", "java -Xss1m my.Server", "my/"),
        ("java -jar app.jar -v PORT", "Main.java", "java -jar app.jar", "Main.java"),
        ("node dist/server.js PORT", "a.ts server.ts", "node dist/server.js", "server.ts"),
        ("go run . PORT", "go.mod main.go", "go run .", "main.go"),
        ("python3 server.py PORT", "fast.c server.py", "server.py", "server.py"),
    ],
)
def test_a_command_tells_its_launcher_and_its_source(tmp_path, line, files, launcher, source):
    write_missing(dict.fromkeys(files.split(), ""), tmp_path / "solution")
    recipe = recipes.read(tmp_path, {"server": line}, "make", ())
    assert recipe.launchers["server"] == launcher.split()
    assert recipe.sources["server"].startswith(source)


@pytest.mark.parametrize(
    "declared, complaint",
    [
        ({"programs": "./server"}, "a command for each role"),
        ({"programs": {"server": "make && ./server"}}, "no shell reads"),
        ({"build": ["make"]}, "build is one command line"),
        ({"ports": 5555}, "ports is a list"),
        ({"ports": [80]}, "from 1024 to 65535"),
    ],
)
def test_a_mistake_in_the_declaration_is_named(declared, complaint):
    with pytest.raises(ValueError, match=complaint):
        Lab("twice", **{"programs": {"server": "./server"}} | declared)
