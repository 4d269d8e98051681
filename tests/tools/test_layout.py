"""What .importlinter cannot state about the modules of labtools, and what authors are offered."""

import ast
import configparser
import functools
import graphlib
import pydoc
import re

import pytest

from labtools import author
from labtools.catalog import PACKAGE, ROOT
from labtools.harness.network import Network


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


@pytest.mark.parametrize("contract, place", [("tools", 0), ("grader", 1), ("class", 2)])
def test_the_docs_show_the_layers_of_a_contract_in_their_order(contract, place):
    contracts = configparser.ConfigParser()
    contracts.read(ROOT / ".importlinter")
    layers = contracts[f"importlinter:contract:{contract}"]["layers"].strip().splitlines()
    page = (ROOT / "docs/project/architecture.md").read_text("utf-8")
    tables = re.findall(r"(?s)\| layer \|.*?\n(?:\n|$)", page)
    rows = tables[place].strip().splitlines()[2:]
    shown = [re.findall(r"`(\w+)", row.split("|")[1]) for row in rows]
    assert shown == [re.findall(r"\w+", layer) for layer in layers]


def test_no_modules_import_each_other():
    graph = {module: names - {module} for module, names in imports().items()}
    graphlib.TopologicalSorter(graph).prepare()


def test_the_reference_and_help_have_all_that_the_module_offers_and_that_our_labs_use_of_a_scene():
    whole_page = (ROOT / "docs/teachers/authoring.md").read_text("utf-8")
    _, page = whole_page.split("\n## Reference for authors\n")
    code = "".join(path.read_text("utf-8") for path in (PACKAGE / "checks").rglob("*.py"))
    assert not [name for name in author.__all__ if f"`{name}`" not in page]
    offered = [getattr(author, name) for name in author.__all__]
    assert all(member.__doc__ for member in offered if callable(member))
    used = set(re.findall(r"\bscene\.([a-z]\w+)", code)) - {"waives"}  # It is for our own tasks.
    section = re.search(r"(?s)# Members.*?\n#", page)[0]
    listed = re.findall(r"`(?:scene)?\.(\w+)", section)
    helps = pydoc.plaintext.document(author.Scene) + pydoc.plaintext.document(Network)
    assert used <= set(listed) <= set(re.findall(r"(?m)(?:^ \| +|, )(\w+)(?=[(:,]|$)", helps))


def test_the_module_for_authors_offers_what_it_lists():
    public = {name for name in dir(author) if not name.startswith("_")}
    assert sorted(public) == sorted(author.__all__)
