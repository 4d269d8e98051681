"""The folders of the labs: each runs alone, cores import no I/O, and copied files are identical."""

import ast
import functools
import graphlib
import subprocess
import sys

import pytest

from labtools.catalog import LABS, ROOT
from tests import copies
from tests.all_labs.scripts import SERVERS
from tests.support.edits import copy_to_edit
from tests.support.machine import needs_programs

pytestmark = pytest.mark.in_a_row  # `imports` then parses each file once

CORES = [
    "lab01_udp/messages.py",
    "lab01_udp/stop_and_wait.py",
    "lab05_chord/_call_backs.py",
    "lab05_chord/_reachability.py",
    "lab05_chord/_write_batch.py",
    "lab05_chord/chord.py",
    "lab05_chord/failure_detector.py",
    "lab05_chord/host.py",
    "lab05_chord/lookup.py",
    "lab05_chord/member.py",
    "lab05_chord/membership.py",
    "lab05_chord/messages.py",
    "lab05_chord/pace.py",
    "lab05_chord/place.py",
    "lab05_chord/replication.py",
    "lab05_chord/store.py",
    "lab05_chord/sync.py",
    "lab05_chord/transfer.py",
    "lab06_raft/_contract.py",
    "lab06_raft/_trust.py",
    "lab06_raft/_peer_warnings.py",
    "lab06_raft/_version_words.py",
    "lab06_raft/_versions.py",
    "lab06_raft/_commands.py",
    "lab06_raft/guard.py",
    "lab06_raft/last_election.py",
    "lab06_raft/leader.py",
    "lab06_raft/log.py",
    "lab06_raft/ordered.py",
    "lab06_raft/parts.py",
    "lab06_raft/protocol.py",
    "lab06_raft/raft.py",
    "lab06_raft/replica.py",
    "lab06_raft/snapshots.py",
    "lab06_raft/state_machine.py",
    "lab06_raft/timeline.py",
]
PURE = {  # what a core may import of the standard library
    *("bisect", "collections", "dataclasses", "enum", "functools", "itertools", "math", "typing"),
    *("abc", "contextlib", "heapq", "importlib", "operator", "re", "zlib"),
}


@pytest.mark.parametrize("script, arguments", SERVERS)
def test_a_copy_of_the_folder_elsewhere_runs_from_anywhere(spawn, script, arguments, tmp_path):
    folder, name = script.split("/")
    copy = copy_to_edit(ROOT / folder, tmp_path / "ailleurs é" / folder)
    process = spawn(copy / name, *arguments, cwd=tmp_path)
    process.port()


@pytest.mark.parametrize("lab", LABS)
def test_no_script_imports_from_outside_its_folder(lab):
    packages = {"lab01_udp": set(), "lab02_tcp_threads": set(), "lab03_zmq": {"zmq"}}
    allowed = packages.get(lab, {"grpc", "grpc_tools", "google"})
    for path in (ROOT / lab).rglob("*.py"):
        folder = path.parent if path.parent.name.startswith("plain") else ROOT / lab
        own = {it.stem for it in folder.glob("*.py")}
        own |= {it.parent.name for it in folder.glob("*/__init__.py")}
        own |= {it.stem + end for it in folder.glob("*.proto") for end in ("_pb2", "_pb2_grpc")}
        assert imports(path) - set(sys.stdlib_module_names) <= allowed | own, path


@pytest.mark.parametrize("lab", LABS)
def test_no_modules_of_a_lab_import_each_other(lab):
    imported = {path.stem: imports(path) for path in (ROOT / lab).glob("*.py")}
    graphlib.TopologicalSorter(imported).prepare()  # raises CycleError


@functools.cache
def imports(path):
    """Return the top-level modules that a file imports."""
    found = set()
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            found |= {alias.name.split(".")[0] for alias in node.names}
        elif isinstance(node, ast.ImportFrom) and not node.level:
            found.add(node.module.split(".")[0])
    return frozenset(found)


def cores_of(lab):
    return {(ROOT / core).stem for core in CORES if core.startswith(lab)}


@pytest.mark.parametrize("lab", [lab for lab in LABS if cores_of(lab)])
def test_importing_the_cores_of_a_lab_loads_nothing_else(lab):
    """In a new process, so that indirect and computed imports count as well."""
    code = f"""
import sys, {", ".join(PURE)}
before = set(sys.modules)
import {", ".join(cores_of(lab))}
print(*set(sys.modules) - before)
"""
    loaded = subprocess.check_output([sys.executable, "-S", "-c", code], cwd=ROOT / lab, text=True)
    assert set(loaded.split()) == cores_of(lab)


@pytest.mark.parametrize("core", CORES)
def test_a_core_has_no_socket_thread_clock_randomness_or_output(core):
    beside = cores_of(core.split("/")[0])
    assert imports(ROOT / core) <= PURE | beside
    names = {node.id for node in ast.walk(ast.parse((ROOT / core).read_text()))
             if isinstance(node, ast.Name)}  # fmt: skip
    assert not names & {"print", "open", "input", "exec", "eval"}


@needs_programs("git")
def test_no_generated_file_is_committed():
    listed = subprocess.run(["git", "ls-files", "*_pb2*"], cwd=ROOT, capture_output=True)
    if listed.returncode:
        pytest.skip("needs a git clone of this user")
    assert not listed.stdout


def test_copied_files_are_identical():
    assert copies.stale() == [], "edit the first file of each pair, then run `make copies`"


def test_each_shared_file_names_its_source():
    for source in {source for source, _ in copies.pairs()}:
        assert source.read_text("utf-8") == copies.with_header(source), "run `make copies`"


def test_the_copies_are_marked_as_generated_and_no_other_file():
    text = (ROOT / ".gitattributes").read_text()
    patterns = [line.split()[0] for line in text.splitlines() if "linguist-generated" in line]
    marked = {file for pattern in patterns for file in ROOT.glob(pattern.lstrip("/"))}
    assert marked == {copy for _, copy in copies.pairs()}, "run `make copies`"


def test_make_copies_renews_and_adds_copies_and_deletes_nothing(tmp_path, capsys):
    for lab in LABS:
        (tmp_path / lab / "cli").mkdir(parents=True)
    (tmp_path / "lab05_chord/cli/text.py").write_text("new")
    (tmp_path / "lab01_udp/cli/text.py").write_text("old")
    (tmp_path / "lab01_udp/cli/mine.py").write_text("mine")
    copies.refresh(tmp_path)
    copies.refresh(tmp_path)  # adds no second header
    header = f"# {copies.SHARED_NOTE} edit lab05_chord/cli/text.py, then run `make copies`."
    assert [file.read_text() for file in tmp_path.glob("*/cli/text.py")] == [f"{header}\nnew"] * 6
    assert [copy.read_text() for _, copy in copies.stale(tmp_path)] == ["mine"]
    assert "mine.py has no source" in capsys.readouterr().out


def test_each_config_has_a_line_for_each_server_and_no_other():
    for config in ROOT.glob("lab06_raft/**/config.conf"):
        assert [line.split()[0] for line in config.read_text().splitlines()] == ["0", "1", "2"]
