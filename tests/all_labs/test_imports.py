"""What the modules of the full labs import. `make lint` runs these tests too."""

import ast
import functools
import graphlib
import importlib.util
import re
import sys

import pytest

from labtools.catalog import LABS, ROOT

# These do no I/O either, like all modules in a core/.
FURTHER_CORES = {
    "lab01_udp": {"messages", "stop_and_wait"},
    "lab05_chord": set(),
    "lab06_raft": {
        *("network.parts", "network.peer_warnings", "network.trust"),
        *("page.last_election", "page.timeline"),
    },
}
PURE = {  # what a core may import of the standard library
    *("bisect", "collections", "dataclasses", "enum", "functools", "itertools", "math", "typing"),
    *("abc", "contextlib", "heapq", "operator", "re", "zlib"),
}
IMPURE_BUILTINS = {"print", "open", "input", "exec", "eval", "__import__"}


@functools.cache
def modules_of(folder):
    """Return the file of each module that a folder's scripts can import, by its dotted name."""
    modules = {}
    for path in folder.rglob("*.py"):
        parts = path.relative_to(folder).with_suffix("").parts
        if not parts[0].startswith("plain") and "_pb2" not in path.name:
            modules[".".join(parts).removesuffix(".__init__")] = path
    return modules


@functools.cache
def imports(folder, module):
    """Return the dotted names of the modules that one of a folder's modules imports."""
    modules = modules_of(folder)
    path = modules[module]
    package = ".".join(path.parent.relative_to(folder).parts)
    found = set()
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, ast.Import):
            found |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            source = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
            members = {f"{source}.{alias.name}" for alias in node.names}
            found |= {member if member in modules else source for member in members}
    return found


def tops(names):
    return {name.partition(".")[0] for name in names}


def stated_imports(init):
    """Return the folders that the docstring of an __init__.py lets its package import."""
    docstring = ast.get_docstring(ast.parse(init.read_bytes())) or ""
    sentence = re.search(r"It (?:imports no other folder|may import ([^.]+))\.", docstring)
    assert sentence, f"{init} must say which folders it may import"
    return set(re.findall(r"(\w+)/", sentence[1] or ""))


@pytest.mark.parametrize("lab", LABS)
def test_no_script_imports_from_outside_its_folder(lab):
    packages = {"lab01_udp": set(), "lab02_tcp_threads": set(), "lab03_zmq": {"zmq"}}
    allowed = packages.get(lab, {"grpc", "grpc_tools", "google"}) | set(sys.stdlib_module_names)
    for folder in ROOT / lab, *(ROOT / lab).glob("plain*"):
        protos = folder.glob("*.proto")
        stubs = {proto.stem + end for proto in protos for end in ("_pb2", "_pb2_grpc")}
        own = tops(modules_of(folder)) | stubs
        for module, path in modules_of(folder).items():
            assert tops(imports(folder, module)) - allowed - own == set(), path


@pytest.mark.parametrize("lab", LABS)
def test_a_package_imports_only_the_folders_that_its_docstring_names(lab):
    folder = ROOT / lab
    modules = modules_of(folder)
    for module, path in modules.items():
        package = module.partition(".")[0]
        if path.parent != folder:
            allowed = {package, *stated_imports(folder / package / "__init__.py")}
            imported = tops(imports(folder, module)) & tops(modules)
            assert imported - allowed == set(), path


@pytest.mark.parametrize("lab", LABS)
def test_no_folders_and_no_modules_of_a_lab_import_each_other(lab):
    folder = ROOT / lab
    by_folder = {init.parent.name: stated_imports(init) for init in folder.glob("*/__init__.py")}
    by_module = {module: imports(folder, module) for module in modules_of(folder)}
    for graph in by_folder, by_module:
        graphlib.TopologicalSorter(graph).prepare()  # raises CycleError


@pytest.mark.parametrize("lab", FURTHER_CORES)
def test_a_core_has_no_socket_thread_clock_randomness_or_output(lab):
    folder = ROOT / lab
    modules = modules_of(folder)
    cores = FURTHER_CORES[lab] | {name for name in modules if name.partition(".")[0] == "core"}
    assert cores
    for core in cores:
        assert tops(imports(folder, core) - cores) - PURE == set(), modules[core]
        nodes = ast.walk(ast.parse(modules[core].read_bytes()))
        names = {node.id for node in nodes if isinstance(node, ast.Name)}
        assert names & IMPURE_BUILTINS == set(), modules[core]
