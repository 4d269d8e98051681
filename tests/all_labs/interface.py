"""List the documented commands, flags and names, one on a line.

interface.txt is the stored list. After a change that you intend, write it again:

    python -m tests.all_labs.interface
"""

import inspect
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from labtools import author, clients, testing
from labtools.__main__ import COMMANDS
from labtools.catalog import ROOT
from labtools.harness.network import Network
from labtools.harness.protos import Services
from labtools.harness.steps import Steps
from labtools.records.trace import Trace
from tests.all_labs.scripts import SCRIPTS
from tests.tools.commands import python

SNAPSHOT = Path(__file__).with_suffix(".txt")
HEADER = """\
# What the user docs offer. If a change here breaks a user, add an upgrade step to CHANGELOG.md.
# `python -m tests.all_labs.interface` writes this file.
"""
# Each page, with the pattern by which it names a member of a class.
AUTHORS_PAGE = "docs/teachers/authoring.md", r"\.(\w+)"
CLIENTS_PAGE = "docs/labs/clients.md", r"`(\w+)"
TESTING_PAGE = "docs/students/scenarios.md", r"`(\w+)"
# Users get objects of these classes, but do not import them.
PARTS_OF_A_SCENE = {"network": Network, "services": Services, "steps": Steps, "trace": Trace}
PARTS_OF_A_CLUSTER = {
    "call()": testing.Call,
    "messages[0]": testing.Message,
    "servers[0]": testing.Server,
}


def commands():
    """Return the arguments of Python that start each command, by the name that users type."""
    found = {}
    without_actions = set(COMMANDS) - {"author"}
    for command in sorted([*without_actions, "author new", "author check"]):
        found[f"labs {command}"] = ["-m", "labtools", *command.split()]
    found["python -m labtools.grading.gradescope"] = ["-m", "labtools.grading.gradescope"]
    for script in sorted([*dict(SCRIPTS), "lab03_zmq/primer.py", "lab06_raft/recover.py"]):
        found[script] = [script]
    return found


def arguments_in_help(command):
    """Return the positional arguments that --help lists, and each flag with its value."""
    done = python(*command, "--help")
    assert done.returncode == 0, done.stderr
    first_heading = re.search(r"(?m)^(positional arguments|options):", done.stdout)
    lists = done.stdout[first_heading.start() :]
    positional = []
    flags = []
    for entry in re.findall(r"(?m)^  (\S+(?: \S+)*)", lists):
        if not entry.startswith("-"):
            positional.append(entry)
            continue
        # Python prints "-c, --command X".
        spellings = entry.split(", ")
        value = spellings[-1].split()[1:]
        flags += [" ".join([spelling.split()[0], *value]) for spelling in spellings]
    return " ".join(positional), sorted(set(flags) - {"-h", "--help"})


def command_lines():
    with ThreadPoolExecutor(4) as pool:
        helps = pool.map(arguments_in_help, commands().values())
    for name, (positional, flags) in zip(commands(), helps, strict=True):
        yield f"{name} {positional}".strip()
        yield from (f"{name} {flag}" for flag in flags)


def make_targets():
    pages = [ROOT / "README.md", *ROOT.glob("lab0*/README.md"), *ROOT.glob("docs/**/*.md")]
    for_users = [page for page in pages if page.parent != ROOT / "docs/project"]
    text = "".join(page.read_text("utf-8") for page in for_users)
    targets = re.findall(r"(?m)(?:^    |`)make ([a-z-]+)", text)
    return [f"make {target}" for target in sorted(set(targets))]


def signature(thing):
    """Return the parameters of a function or a class, without their types; else ""."""
    has_own_constructor = inspect.isclass(thing) and any(
        inspect.isfunction(method) for method in (thing.__init__, thing.__new__)
    )
    if not (inspect.isfunction(thing) or has_own_constructor):
        return ""
    parameters = [
        parameter.replace(annotation=parameter.empty)
        for parameter in inspect.signature(thing).parameters.values()
        if parameter.name != "self"
    ]
    # The text of a default such as a function has its address, which differs in each run.
    return re.sub(r"<[^=]*>", "...", str(inspect.Signature(parameters)))


def members(kind):
    """Return the names of a class's methods, fields and attributes, without Python's own."""
    names = set()
    for base in kind.__mro__:
        if base.__module__ not in ("builtins", "contextlib", "typing"):
            names |= {*vars(base), *inspect.get_annotations(base)}
            names |= set(re.findall(r"\bself\.(\w+)(?::.+)? = ", inspect.getsource(base)))
    return sorted(name for name in names if not name.startswith("_"))


def member_lines(name, kind, page):
    """Yield the members that a page names, though it may mean another class's of the same name."""
    path, pattern = page
    documented = re.findall(pattern, (ROOT / path).read_text("utf-8"))
    for member in members(kind):
        if member in documented:
            yield f"{name}.{member}{signature(getattr(kind, member, None))}"


def module_lines(module_name, module, page):
    for name in sorted(module.__all__):
        thing = getattr(module, name)
        yield f"{module_name}.{name}{signature(thing)}"
        if inspect.isclass(thing):
            yield from member_lines(f"{module_name}.{name}", thing, page)


def python_names():
    yield from module_lines("labtools.author", author, AUTHORS_PAGE)
    for name, kind in PARTS_OF_A_SCENE.items():
        yield from member_lines(f"labtools.author.Scene.{name}", kind, AUTHORS_PAGE)
    for name in clients.__all__:
        yield from module_lines(f"labtools.clients.{name}", getattr(clients, name), CLIENTS_PAGE)
    yield from module_lines("labtools.testing", testing, TESTING_PAGE)
    for name, kind in PARTS_OF_A_CLUSTER.items():
        yield from member_lines(f"labtools.testing.Cluster.{name}", kind, TESTING_PAGE)


def interface():
    sections = command_lines(), make_targets(), python_names()
    return "\n".join([HEADER, *("\n".join(lines) + "\n" for lines in sections)])


if __name__ == "__main__":
    SNAPSHOT.write_text(interface(), "utf-8")
