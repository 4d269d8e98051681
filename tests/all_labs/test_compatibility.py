"""What the releases offer is still there: names, flags, RPCs, routes and make targets."""

import ast
import contextlib
import functools
import http.client
import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

from labtools.catalog import LABS, ROOT, plain_folder
from labtools.common.ports import free_port
from tests.all_labs.surface import shown_members
from tests.support.marks import next_stage
from tests.support.packages import TOOLS, need
from tests.support.releases import RELEASES, first_and_last_in_ci, since, unpacked

pytestmark = pytest.mark.in_a_row
SURFACE = Path(__file__).with_name("surface.py")
NOT_KEPT = Path(__file__).with_name("not_kept.txt").read_text("utf-8")


def python(*arguments, cwd=ROOT, stdin=""):
    command = [sys.executable, *arguments]
    done = subprocess.run(command, cwd=cwd, input=stdin, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def positional(parameters):
    return [name for name, kind, _ in parameters if "POSIT" in kind]


def all_names(parameters):
    return {name for name, _, _ in parameters}


def required(parameters):
    return {name for name, _, is_required in parameters if is_required}


def takes_every_call(old, new):
    """Tell whether a function with the new parameters takes every call that the old ones took."""
    if old is None or new is None:
        return True
    # The class Threads was withdrawn, so each parameter `threads` has become `host`.
    old = [("host" if name == "threads" else name, *rest) for name, *rest in old]
    before = positional(old)
    after = positional(new)
    return (
        after[: len(before)] == before
        and all_names(old) <= all_names(new)
        and required(new) <= required(old)
    )


@functools.cache
def offered_by(release, folder):
    """Return the surface of a release's folder, as JSON."""
    if folder == "labtools":
        need(*TOOLS)
    return python(SURFACE, unpacked(release) / folder)


def lost_since(release, folder):
    """Return what a release's lab folder or labtools offered, and today's does not."""
    offered = offered_by(release, folder)
    old = json.loads(offered)
    new = json.loads(python(SURFACE, ROOT / folder, "--again", stdin=offered))
    assert old["flags"] and old["names"]
    lost = []
    for kind in old:
        lost += [item for item in old[kind] if item not in new[kind]]
    for name, parameters in new["names"].items():
        if not takes_every_call(old["names"][name], parameters):
            lost.append(f"{name} (parameters)")
    return lost


def withdrawn(release, lab):
    """Return the names of a release's lab that not_kept.txt lists."""
    section = NOT_KEPT.partition(f"[{RELEASES[release]}]")[2].partition("\n[")[0]
    rows = re.findall(rf"(?ms)^Labs? [\d, ]*{lab[4]}[\d, ]*:(.*?)Instead:", section)
    return re.findall("`(.*?)`", "".join(rows))


def covers(name, lost):
    """Tell whether a lost item is this name or a part of it, as a method is of its class."""
    return re.match(rf"{re.escape(name)}\b", lost.replace(":", ".", 1))


@pytest.mark.slow
@pytest.mark.parametrize("release", first_and_last_in_ci(RELEASES))
@pytest.mark.parametrize("lab", LABS)
def test_a_lab_keeps_its_names_flags_and_wire_but_for_those_that_are_listed(lab, release):
    lost = lost_since(release, lab)
    listed = withdrawn(release, lab)

    def is_listed(item):
        return any(covers(name, item) for name in listed)

    def is_lost(name):
        return any(covers(name, item) for item in lost)

    unlisted = [item for item in lost if not is_listed(item)]
    assert not unlisted, "\n".join(unlisted)
    assert not [name for name in listed if not is_lost(name)]


def test_the_page_gives_each_release_its_number():
    page = (ROOT / "docs/upgrading.md").read_text("utf-8")
    assert all(f"| {number} | {commit}" in page for commit, number in RELEASES.items())


@pytest.mark.slow
# Of earlier releases, the surface has the internal names too.
@pytest.mark.parametrize("release", first_and_last_in_ci(since("1.3.0")))
def test_labtools_keeps_its_commands_flags_modules_and_names(release):
    lost = lost_since(release, "labtools")
    assert not lost, "\n".join(lost)


@pytest.mark.slow
@pytest.mark.parametrize("release", first_and_last_in_ci(since("1.3.0")))
def test_authors_are_promised_just_what_they_import_and_what_their_pages_offer(release):
    more = ["Network.delay"] if release in since("1.4.0") else []
    more += ["Network.once", "Trace.name"] if release in since("1.5.0") else []
    root = unpacked(release)
    names = json.loads(offered_by(release, "labtools"))["names"]
    exported = python("-c", "from labtools import author; print(*author.__all__)", cwd=root).split()
    own = {name for name in names if name.startswith("labtools.author:")}
    assert {re.match(r"[\w.]+:(\w+)", name)[1] for name in own} == set(exported)
    faults = [f"Network.{name}" for name in ("cut", "disturb", "heal", "hold", "isolate", "lose")]
    for_others = {name for name in names if ".clients:" in name or ".testing:" in name}
    others = {name.partition(":")[2] for name in names.keys() - own - for_others}
    assert others == {*faults, *more, "Services.find", "Trace.message"}
    assert set(shown_members(root)) <= {name.rpartition(".")[2] for name in names}


@pytest.mark.slow
@pytest.mark.parametrize("library", ["chord_client", "raft_client"])
@pytest.mark.parametrize("release", first_and_last_in_ci(since("1.4.0")))
def test_the_client_libraries_are_compared_with_their_inherited_methods(release, library):
    names = json.loads(offered_by(release, "labtools"))["names"]
    wanted = "OutcomeUnknown", "Client.get", "Client.close", "AsyncClient.__aenter__"
    assert {f"labtools.clients:{library}.{name}" for name in wanted} <= names.keys()
    assert names[f"labtools.clients:{library}.Client"][-1][0] == "timeout"


@next_stage
def test_constants_and_the_attributes_of_instances_are_compared_too():
    names = json.loads(offered_by("6aaaec8", "labtools"))["names"]
    wanted = "launcher:PAGES", "author:Lab.name", "author:Scene.network"
    assert {f"labtools.{name}" for name in wanted} <= names.keys()


@pytest.mark.parametrize("release", RELEASES)
def test_make_keeps_its_targets_and_variables(release):
    def offered(root):
        text = (root / "Makefile").read_text()
        targets = " ".join(re.findall(r"^([a-z][a-z %-]*):", text, re.M)).split()
        return {*targets, *re.findall(r"^(\w+) \?=", text, re.M)}

    assert "demo" in offered(unpacked(release, "Makefile")) <= offered(ROOT)


@next_stage
@pytest.mark.parametrize(
    "release, command",
    [
        ("a784c89", "-m tests.sim_chord"),
        ("cab5e79", "demo.py"),
        ("cab5e79", "tests/start.py"),
        ("cab5e79", "-m tests.grading"),
        ("cab5e79", "-m tests.grading.zoo"),
        ("cab5e79", "-m tests.benchmarks"),
    ],
)
def test_a_tool_keeps_its_command_and_flags(release, command):
    def flags(root):
        help_text = python(*command.split(), "--help", cwd=root)
        return set(re.findall(r"^  (-[\w-]+)", help_text, re.M))

    need(*TOOLS)
    old = flags(unpacked(release))
    new = flags(ROOT)
    assert "-h" in old <= new


@pytest.mark.parametrize(
    "lab, actions", [("lab05_chord", "find save remove"), ("lab06_raft", "suspend setval getval")]
)
def test_a_live_page_keeps_its_routes(spawn, tmp_path, lab, actions):
    (tmp_path / "config.conf").write_text(f"0 127.0.0.1 {free_port()}\n")
    registry = [f"127.0.0.1:{free_port()}"] if "chord" in lab else []
    port = spawn(f"{lab}/watch.py", "--port", 0, *registry, cwd=tmp_path).port()

    def status(*request):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=20)) as link:
            link.request(*request)
            with link.getresponse() as answer:
                return answer.status

    assert {status("GET", path) for path in ("/", "/watch.js", "/watch.css", "/events")} == {200}
    assert {status("POST", f"/do/{action}", "{}") for action in actions.split()} == {400}


@pytest.mark.parametrize("lab", ["1", "2", "3", "4", "5", "6", "6b", "6c"])
def test_a_plain_solution_keeps_its_old_path(lab):
    assert (ROOT / f"labtools/course/plain/lab{lab}").resolve() == plain_folder(lab)


@next_stage
@pytest.mark.parametrize("release", since("1.1.0"))  # the first two had no docs/
def test_the_pages_that_the_messages_of_a_release_name_are_still_there(release):
    named = set()
    for path in unpacked(release).glob("lab*/**/*.py"):
        source = path.read_text("utf-8")
        if "docs/" not in source:
            continue
        nodes = list(ast.walk(ast.parse(source)))
        unprinted = [node.value for node in nodes if isinstance(node, ast.Expr)]  # docstrings
        if path.name == "author.py":  # Teachers are told to read its docstrings with `help`.
            unprinted = []
        for node in nodes:
            if isinstance(node, ast.Constant) and node not in unprinted:
                named.update(re.findall(r"docs/[\w/-]+\.md", str(node.value)))
    assert named
    assert [page for page in named if not (ROOT / page).exists()] == []
