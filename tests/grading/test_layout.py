"""The grader's layers: imports go down only, and our labs use what a teacher's lab uses."""

import ast
import functools
import graphlib
import importlib
import pydoc
import re

import pytest

from labtools import author
from labtools.catalog import LABS, PACKAGE
from labtools.grading.harness.network import Network

pytestmark = pytest.mark.in_a_row

CHECKS = "labtools.grading.checks"
COMPAT = "labtools.compat"


def statements(node):
    """Yield the statements at any depth. Unlike `ast.walk`, skip the many nodes of expressions."""
    for child in ast.iter_child_nodes(node):
        if not isinstance(child, ast.expr):
            yield child
            yield from statements(child)


def module_name(path):
    parts = path.relative_to(PACKAGE.parent).with_suffix("").parts
    return ".".join(parts).removesuffix(".__init__")


def imported_by(statement, modules):
    """Yield the modules that a statement imports. In `from a import b`, b may be one of them."""
    if isinstance(statement, ast.Import):
        for alias in statement.names:
            yield alias.name
    elif isinstance(statement, ast.ImportFrom):
        for alias in statement.names:
            name = f"{statement.module}.{alias.name}"
            yield name if name in modules else statement.module


@functools.cache
def imports():
    """Return the modules that each module imports: anywhere, also only for a type."""
    trees = {
        module_name(path): ast.parse(path.read_bytes())
        for path in PACKAGE.rglob("*.py")
        if "examples" not in path.parent.relative_to(PACKAGE).parts
    }
    found = {}
    for module, tree in trees.items():
        names = {name for node in statements(tree) for name in imported_by(node, trees)}
        found[module] = {name for name in names if "labtools" in name}
    return found


def below(package):
    """Return the modules that those of a package import."""
    found = set()
    for module, names in imports().items():
        if module.startswith(package):
            found |= names
    return found


def users_of(package):
    """Return the modules that import something of a package."""
    users = set()
    for module, names in imports().items():
        if any(package in name for name in names):
            users.add(module)
    return users


@functools.cache
def layers():
    """Return the folders in the map of docs/grading.md, from the top layer down."""
    page = (PACKAGE.parent / "docs/grading.md").read_text("utf-8")
    return re.findall(r"(?m)^\| `(\w+)/` \|", page)


def test_the_map_names_every_folder_and_no_module_lies_between_them():
    folders = {path.parent.name for path in PACKAGE.glob("grading/*/__init__.py")}
    assert sorted(layers()) == sorted(folders)
    assert [path.name for path in PACKAGE.glob("grading/*.py")] == ["__init__.py"]


def test_a_layer_imports_only_those_below_it_in_the_map():
    def depth(module):
        path = module.replace("labtools.author", "labtools.grading.harness").split(".")
        if len(path) > 2 and path[1] == "grading":
            return layers().index(path[2])
        return None

    def goes_up(importer, imported):
        start = depth(importer)
        end = depth(imported)
        return start is not None and end is not None and start > end

    pairs = [(module, name) for module, names in imports().items() for name in names]
    assert not [pair for pair in pairs if goes_up(*pair)]


def test_no_modules_import_each_other():
    graph = {module: names - {module} for module, names in imports().items()}
    graphlib.TopologicalSorter(graph).prepare()


def test_our_code_uses_no_module_by_an_earlier_name():
    in_a_wheel = {f"labtools.labs.{lab}" for lab in LABS}
    assert below("labtools") - in_a_wheel <= imports().keys()


def test_only_the_list_of_known_labs_and_the_tools_for_one_lab_import_a_lab():
    outside = {module for module in users_of(CHECKS) if not module.startswith((CHECKS, COMPAT))}
    # These are about labs 5 and 6, and follow their gates' command lines and read their messages.
    about_a_lab = "labtools.launcher.", "labtools.rules.", "labtools.simulation.raft."
    assert all(user.startswith(("labtools.grading.loader.known", *about_a_lab)) for user in outside)


def test_no_live_code_needs_what_is_kept_for_earlier_releases():
    outside = {module for module in users_of(COMPAT) if not module.startswith(COMPAT)}
    assert outside == {"labtools", "labtools.author"}


def test_our_labs_import_only_the_module_for_authors():
    used = below(CHECKS)
    assert {name for name in used if not name.startswith(CHECKS)} == {"labtools.author"}


def test_the_reference_and_help_have_all_that_the_module_offers_and_that_our_labs_use_of_a_scene():
    page = (PACKAGE.parent / "docs/authoring-reference.md").read_text("utf-8")
    code = "".join(path.read_text("utf-8") for path in (PACKAGE / "grading/checks").rglob("*.py"))
    assert {name for name in author.__all__ if f"`{name}`" not in page} == {"wait_for"}
    assert all(member.__doc__ for member in vars(author).values() if callable(member))
    used = set(re.findall(r"\bscene\.([a-z]\w+)", code)) - {"waives"}  # It is for our own tasks.
    section = re.search(r"(?s)## Members.*?\n## ", page)[0]
    listed = re.findall(r"`(?:scene)?\.(\w+)", section)
    helps = pydoc.plaintext.document(author.Scene) + pydoc.plaintext.document(Network)
    assert used <= set(listed) <= set(re.findall(r"(?m)(?:^ \| +|, )(\w+)(?=[(:,]|$)", helps))
    assert "wait_for" not in code and "scene.until" not in code


def test_the_module_for_authors_offers_what_it_lists():
    assert {name for name in vars(author) if not name.startswith("_")} == set(author.__all__)


@pytest.mark.parametrize(
    "module, old, new",
    [("scene", "check", "require"), ("checks.grpc_relay", "Relay", "GrpcRelay")],
)
def test_an_earlier_name_is_today_s_very_object(module, old, new):
    earlier = importlib.import_module(f"labtools.grading.{module}")
    assert getattr(earlier, old) is getattr(author, new) and old in earlier.__all__
    assert not hasattr(earlier, "never_there")
