"""The READMEs: sessions print what they show; commands, make targets, files and links exist.

A session is an indented block with a line that begins with `$ python3`. It shows one terminal, or
several side by side, which are played from left to right: what follows `> ` is typed, `^C` is
Ctrl-C, and `...` stands for any output. Free ports replace the ports of the README. Times, rates
and ports of clients may differ.
"""

import ast
import collections
import re
import shlex
import socket
import subprocess
from pathlib import Path

import pytest

from labtools.catalog import LABS, ROOT
from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.all_labs.scripts import parse_args
from tests.lab06.cluster import settled
from tests.support.edits import copy_to_edit
from tests.support.links import broken_links
from tests.support.machine import needs_programs

PAGES = [
    path
    for pattern in ("*.md", "lab0*/*.md", "docs/**/*.md", "tests/*.md")
    for path in ROOT.glob(pattern)
]
# The tutorial's reader makes the files that it names; tests/tutorial/ replays its commands.
# The changelog names what is gone.
READMES = [path for path in PAGES if path.parent.name != "tutorial" and path.stem != "CHANGELOG"]
ABOUT_USERS_FILES = {
    "authoring.md",
    "grading.md",
    "installing.md",
    "reports.md",
    "scenarios.md",
    "submissions.md",
    "upgrading.md",
}
PORT = re.compile(r"(?<![\d.])(?:12300|5\d{3}|5000\d)(?!\d)")
START = re.compile(r"(?<!\S)\$ python3 ")
COMMAND_LINE = r"python3 (\S+\.py)((?: [^\s`#&|()]+)*)"
VARIABLE = [  # parts of an escaped line that differ each time, and patterns for them
    (re.escape("('127\\.0\\.0\\.1',") + r"\\ \d+", r"('127\.0\.0\.1',\\ \\d+"),
    (r"\d+\\\.\d+(?=\\ (?:s|MB/s))", r"[\\d.]+"),
    (r"\\\.\\\.\\\.", ".*"),
    (r"^\d\\ 127\\\.0\\\.0\\\.1:\d+$", r"\\d 127\\.0\\.0\\.1:\\d+"),  # the leader of a cluster
]


def found_in_readmes(expression: str) -> list[tuple[str, ...]]:
    """Return the page and the groups of each match; fail if there is none to check."""
    found = {
        (path.relative_to(ROOT).as_posix(), *match.groups())
        for path in READMES
        for match in re.finditer(expression, path.read_text(), re.MULTILINE)
    }
    assert found, f"no page matches {expression}"
    return sorted(found)


def section(page: Path, title: str) -> str:
    """Return the text between the heading that begins with this title and the next heading."""
    return re.search(rf"(?ms)^#+ {title}.*?(?=^#)", page.read_text("utf-8"))[0]


def blocks(text: str) -> list[str]:
    """Return the indented blocks of a text; an empty line before a `$` also ends a block."""
    found = re.findall(r"(?:^    .*\n|(?<=\n)\n(?=    ))+", text, re.MULTILINE)
    plain = [re.sub("^    ", "", block, flags=re.MULTILINE) for block in found]
    return [part.strip("\n") for block in plain for part in re.split(r"\n\n(?=\$ )", block)]


def terminals(block: str) -> list[list[str]]:
    """Return the lines of each terminal of a block, from left to right."""
    lines = block.split("\n")
    columns = sorted({match.start() for line in lines for match in START.finditer(line)})
    *cells, last = (
        [line[begin:end].rstrip() for line in lines]
        for begin, end in zip(columns, [*columns[1:], None], strict=True)
    )
    # An empty line belongs to the last terminal; in the others it fills the column.
    last = "\n".join(last).strip("\n").split("\n")
    return [*([line for line in each if line] for each in cells), last]


def pattern(lines: list[str]) -> str:
    """Return a regular expression for the output among these lines of a terminal."""
    text = ""
    for line in lines:
        if line == "...":
            text += r"(?:.*\n)*"
        elif not line.startswith(("> ", "$ ")):
            line = re.escape(line.removeprefix("^C"))
            for part, replacement in VARIABLE:
                line = re.sub(part, replacement, line)
            text += f"{line}\n"
    return text


def play(session: list[list[str]], spawn, folder: Path) -> None:
    """Play the terminals of a session in a copy of the lab, and compare the output."""
    *earlier, last = session
    started = []
    for lines in earlier:
        started.append(spawn(*start(lines[0], folder), cwd=folder))
        started[-1].expect(f"^{pattern(lines[1:2])}")
    if "lab06" in folder.name:
        settled(started, lambda: play_client(last, spawn, folder))
        return check_kinds_of_lines(earlier, started)
    play_client(last, spawn, folder)
    for lines, process in zip(earlier, started, strict=True):
        expected = pattern(lines)
        if any(line.startswith("^C") for line in lines):
            before = pattern([line for line in lines if not line.startswith("^C")][:-1])
            wait_until(lambda p=process, b=before: re.match(b, p.out), process.transcript())
            process.interrupt()
            assert process.wait() == 0
        wait_until(lambda p=process, e=expected: re.fullmatch(e, p.out), process.transcript())


def play_client(lines: list[str], spawn, folder: Path) -> None:
    """Play the last terminal, which is the client's."""
    client = spawn(*start(lines[0], folder), cwd=folder)
    for count, line in enumerate(lines):
        if line.startswith("> "):
            shown = pattern(lines[1:count])
            wait_until(lambda shown=shown: re.match(shown, client.out), client.transcript())
            client.send(line[2:])
    assert client.wait() == 0
    assert re.fullmatch(pattern(lines), client.out), client.transcript()


def check_kinds_of_lines(terminals: list[list[str]], servers: list) -> None:
    """Compare the lines without their numbers and order: each election goes another way."""
    kinds = {re.sub(r"\d+", "#", line) for server in servers for line in server.lines}
    shown = [line for lines in terminals for line in lines[1:] if line != "..."]
    assert shown
    for line in shown:
        assert re.sub(r"\d+", "#", line) in kinds, line


def start(line: str, folder: Path) -> list:
    """Return the script and the arguments of a command."""
    script, *arguments = shlex.split(line.removeprefix("$ python3 "))
    return [folder / script, *arguments]


def play_text(text: str, spawn, folder: Path) -> None:
    """Play the session that a text shows, on free ports."""
    ports = collections.defaultdict(
        lambda: str(free_port(socket.SOCK_DGRAM if "udp" in folder.name else socket.SOCK_STREAM))
    )

    def with_free_ports(text: str) -> str:
        return PORT.sub(lambda match: ports[match[0]], text)

    for config in folder.glob("config.conf"):
        config.write_text(with_free_ports(config.read_text()))
    found = [block for block in blocks(text) if START.search(block)]
    session = [
        [with_free_ports(line) for line in each] for block in found for each in terminals(block)
    ]
    for file, size in re.findall(
        r"client\.py \S+ (\S+\.\S+) [\s\S]*?(\d+) bytes", "\n".join(found)
    ):
        (folder / file).write_bytes(bytes(int(size)))  # a file to send
    play(session, spawn, folder)


@pytest.mark.parametrize("lab", LABS)
def test_the_session_prints_what_the_readme_says(spawn, tmp_path, lab):
    folder = copy_to_edit(ROOT / lab, tmp_path / lab)
    play_text((folder / "README.md").read_text("utf-8"), spawn, folder)


@pytest.mark.parametrize("number", [1, 2, 3, 4, 5, 6])
def test_a_lab_runs_as_the_projects_readme_shows(spawn, tmp_path, number):
    text = section(ROOT / "README.md", f"Lab {number}:")
    lab = re.search(rf"`(lab0{number}_\w+)`", text)[1]
    play_text(text, spawn, copy_to_edit(ROOT / lab, tmp_path / lab))


def functions_in(file: Path) -> set[str]:
    """Return the names of a module's functions, and of its methods as in `Class.method`."""
    kinds = ast.FunctionDef, ast.AsyncFunctionDef
    names = set()
    for node in ast.parse(file.read_bytes()).body:
        if isinstance(node, kinds):
            names.add(node.name)
        elif isinstance(node, ast.ClassDef):
            methods = [member for member in node.body if isinstance(member, kinds)]
            names.update(f"{node.name}.{method.name}" for method in methods)
    return names


@pytest.mark.parametrize("lab, title", [("lab05_chord", "One save"), ("lab06_raft", "One write")])
def test_each_step_through_the_code_names_functions_that_are_in_their_files(lab, title):
    _, *steps = re.split(r"(?m)^\d+\. ", section(ROOT / lab / "README.md", title))
    assert steps
    for step in steps:
        named = re.findall(r"`([\w.]+)`\s+in\s+`([\w/]+\.py)`", step)
        assert named, step
        for function, file in named:
            assert function in functions_in(ROOT / lab / file), file


# The project's README has scripts of the same name from several labs, and a test above runs them.
COMMAND_LINES = [found for found in found_in_readmes(COMMAND_LINE) if found[0] != "README.md"]


@pytest.mark.parametrize("page, script, text", COMMAND_LINES)
def test_a_command_line_in_a_readme_is_one_that_its_script_takes(
    page, script, text, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    entered = re.findall(r"(?m)^    cd (lab\w+)$", (ROOT / page).read_text())
    places = (ROOT / folder / script for folder in (Path(page).parent, "", *entered))
    file = next(filter(Path.exists, places))
    arguments = shlex.split(text)
    if "." in "".join(arguments[1:2]):  # a file to send
        (tmp_path / arguments[1]).touch()
    parse_args(file, arguments)


WORD = r"(?:[a-z-]+|[A-Z_]+=(?:\"[^\"]*\"|[^\s`]+))"


@pytest.mark.slow
@needs_programs("make")
def test_every_make_target_in_a_readme_is_there():
    commands = found_in_readmes(rf"(?:^    |`)make ({WORD}(?: {WORD})*)")
    words = dict.fromkeys(word for _, command in commands for word in shlex.split(command))
    made = subprocess.run(["make", "--dry-run", *words], cwd=ROOT, capture_output=True, text=True)
    assert made.returncode == 0, made.stderr


def test_every_link_in_a_readme_leads_to_a_file_and_a_heading():
    assert {page: links for page in PAGES if (links := broken_links(page))} == {}


def test_a_link_to_no_file_or_to_no_heading_is_noticed(tmp_path):
    page = tmp_path / "page.md"
    page.write_text("# A title\n[a](#a-title) [b](page.md#other) [c](gone.md) [d](page.md)\n")
    assert broken_links(page) == ["page.md#other", "gone.md"]
    assert ROOT / "docs/students/checking.md" in PAGES


def test_the_front_page_of_the_docs_leads_to_every_page():
    front_page = (ROOT / "docs/README.md").read_text("utf-8")
    pages = [path.relative_to(ROOT / "docs").as_posix() for path in ROOT.glob("docs/*/*.md")]
    assert pages
    assert [page for page in pages if f"({page})" not in front_page] == []


def test_every_file_in_a_readme_is_there():
    for page, file in found_in_readmes(r"`([\w./]+\.(?:py|md|proto|conf|json|txt))`"):
        if file.startswith("OUT/") or "_pb2" in file:  # written by `labs grade`, or by protoc
            continue
        path = ROOT / page
        homes = [ROOT / "tests", *ROOT.glob("lab*")] if page.startswith("docs") else [path.parent]
        places = [ROOT, *homes, *(each for home in homes for each in home.iterdir())]
        if path.name not in ABOUT_USERS_FILES or file.startswith(("tests/", "labtools/")):
            assert any((place / file).exists() for place in places), f"{page}: {file}"


def modules_in(folder: Path) -> set[str]:
    names = {path.name for path in folder.glob("*.py") if "_pb2" not in path.name}
    return names - {"__init__.py"}


@pytest.mark.parametrize("lab", LABS)
def test_the_reading_order_has_every_module_and_package_of_a_lab(lab):
    table = " ".join(re.findall(r"(?m)^\|.*", (ROOT / lab / "README.md").read_text()))
    packages = {init.parent.name for init in (ROOT / lab).glob("*/__init__.py")}
    assert set(re.findall(r"`(\w+\.py)`", table)) == modules_in(ROOT / lab)
    assert set(re.findall(r"`(\w+)/", table)) >= packages


@pytest.mark.slow
@pytest.mark.parametrize("init", sorted(ROOT.glob("lab0*/*/__init__.py")), ids=str)
def test_a_package_of_a_lab_names_each_of_its_modules(init):
    docstring = ast.get_docstring(ast.parse(init.read_bytes()))
    assert modules_in(init.parent) - set(re.findall(r"\w+\.py", docstring)) == set()
