"""Print what a lab or labtools offers to other programs, as JSON: python surface.py FOLDER

With --again it reads a release's surface from stdin, and prints what FOLDER has of it. It looks
each name up as a program would, so a name that has moved counts if it can still be imported.
It runs as a process of its own, because two releases have modules of the same names.
"""

import argparse
import ast
import contextlib
import functools
import importlib
import inspect
import json
import pkgutil
import re
import sys
import tempfile
from pathlib import Path
from unittest import mock

# Of a scene's base class and of its parts, a release offers what its page for authors shows.
OF_A_SCENE = (
    "labtools.author:Scene",
    "labtools.grading.harness.network:Network",
    "labtools.grading.harness.protos:Services",
    "labtools.grading.harness.scene:Trace",
)
SPECIAL = "__enter__", "__exit__", "__aenter__", "__aexit__", "__getitem__"


def parameters(thing):
    """Return [name, kind, is required] for each parameter; None if that cannot be known."""
    # A wrapper with parameters of its own does not take those of the function that it wraps.
    passes_on = not inspect.isfunction(thing) or thing.__code__.co_flags & inspect.CO_VARARGS
    try:
        found = inspect.signature(thing, follow_wrapped=passes_on).parameters.values()
    except (TypeError, ValueError):
        return None
    described = []
    for parameter in found:
        kind = parameter.kind.name
        is_required = parameter.default is parameter.empty and not kind.startswith("VAR")
        described.append([parameter.name, kind, is_required])
    return described


def modules_in(folder):
    if folder.name != "labtools":
        modules = pkgutil.iter_modules([str(folder)])
        return [module.name for module in modules if not module.name.startswith("_")]
    version = getattr(importlib.import_module("labtools"), "__version__", "1.1.0")
    if tuple(map(int, version.split("."))) >= (1, 3):
        # From 1.3.0 on, only these are promised; the comparison with the earlier releases covers
        # the other modules. `look_up` leaves out those that a release lacks.
        return ["labtools.author", "labtools.clients", "labtools.testing"]
    modules = pkgutil.walk_packages([str(folder)], "labtools.")
    return ["labtools", *(module.name for module in modules)]


def shown_members(root):
    """Return the members that the text of the pages for authors names, as in `.heal()`."""
    # Up to 1.9.0, docs/ had no folders.
    folder = root / "docs/teachers" if (root / "docs/teachers").exists() else root / "docs"
    paths = sorted(folder.glob("authoring*.md"))
    assert paths, f"{root} has no page for authors"
    pages = "".join(path.read_text("utf-8") for path in paths)
    text = re.sub(r"(?s)```.*?```", "", pages)
    code = " ".join(re.findall("`(.*?)`", text))
    found = re.findall(
        r"(?: |scene|scene\.(?:network|services|trace))\.([a-z_]+)(?=[( ])", f" {code} "
    )
    return sorted(set(found) - {"conf", "proto", "py"})  # These are the endings of files.


def assigned(node):
    """Yield the names that a module assigns, also under `if` and `try`."""
    if isinstance(node, ast.Assign | ast.AnnAssign):
        targets = node.targets if isinstance(node, ast.Assign) else [node.target]
        for target in targets:
            for part in ast.walk(target):
                if isinstance(part, ast.Name) and isinstance(part.ctx, ast.Store):
                    yield part.id
    elif not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
        for child in ast.iter_child_nodes(node):
            yield from assigned(child)


@functools.cache
def parsed(path):
    return ast.parse(Path(path).read_bytes())


@functools.cache
def attributes(kind):
    """Return the names that a class of labtools declares, or assigns to `self`."""
    if not kind.__module__.startswith("labtools."):
        return set()
    tree = parsed(inspect.getfile(kind))
    names = set(inspect.get_annotations(kind))
    for statement in tree.body:
        if isinstance(statement, ast.ClassDef) and statement.name == kind.__name__:
            names.update(node.attr for node in ast.walk(statement) if is_assigned_to_self(node))
    return names


def is_assigned_to_self(node):
    """Tell whether a node is the target in an assignment such as `self.name = value`."""
    return (
        isinstance(node, ast.Attribute)
        and isinstance(node.ctx, ast.Store)
        and ast.unparse(node.value) == "self"
    )


def fields(thing):
    """Return what the instances of a class have, though the class itself may not."""
    kinds = thing.__mro__ if inspect.isclass(thing) else ()
    names = [name for kind in kinds for name in sorted(attributes(kind))]
    return dict.fromkeys([*names, *getattr(thing, "__dataclass_fields__", ())])


def members(kind):
    """Return the public members of a class, with those that it inherits from private modules.

    A base class in a public module is compared under its own name.
    """
    hidden = [base for base in kind.__mro__ if "._" in base.__module__]
    names = [name for base in (kind, *hidden) for name in vars(base)]
    names += fields(kind)
    return [name for name in names if name[0] != "_" or name in SPECIAL]


def own_names(module):
    """Yield "module:name" for its public functions, classes and constants, and their members."""
    exported = vars(module).get("__all__", ())
    offered = {*assigned(parsed(module.__file__)), *exported}
    for name, thing in inspect.getmembers(module):
        is_defined = callable(thing) and getattr(thing, "__module__", "") == module.__name__
        if (is_defined or name in offered) and not name.startswith("_"):
            yield f"{module.__name__}:{name}"
            if inspect.isclass(thing) and (is_defined or name in exported):
                yield from (f"{module.__name__}:{name}.{key}" for key in members(thing))
            elif inspect.ismodule(thing) and name in exported:
                for inner_name in own_names(thing):
                    path = inner_name.partition(":")[2]
                    yield f"{module.__name__}:{name}.{path}"


def member(thing, name):
    return fields(thing)[name] if name in fields(thing) else getattr(thing, name)


def look_up(names):
    """Return {name: the thing} for the names that a program can import."""
    found = {}
    for name in names:
        module, _, path = name.partition(":")
        with contextlib.suppress(ImportError, AttributeError):
            steps = path.split(".") if path else ()
            found[name] = functools.reduce(member, steps, importlib.import_module(module))
    return found


def actions(function, *arguments):
    """Return the actions of the parser that a function builds."""
    stop = mock.create_autospec(argparse.ArgumentParser.parse_args, side_effect=SystemExit)
    patch = mock.patch.multiple(
        argparse.ArgumentParser, parse_args=stop, parse_intermixed_args=stop
    )
    with patch, contextlib.suppress(SystemExit):
        function(*arguments)
    return stop.call_args.args[0]._actions


def script_flags(module):
    """Yield the options of a script with their defaults, and its positional arguments."""
    if not hasattr(module, "parse_args"):
        return
    required = sum(is_required for *_, is_required in parameters(module.parse_args))
    found = actions(module.parse_args, [], *[""] * (required - 1))
    for flag, action in named(found):
        yield f"{module.__name__} {flag}"
        if not is_option(action):
            yield f"{module.__name__} {flag} is {action.dest}"
        elif action.default is not None:
            yield f"{module.__name__} {flag}={action.default}".replace(sys.path[0], "")


def command_flags():
    """Yield the arguments and options of each `labs` command, with the values that they take."""
    labs = importlib.import_module("labtools.__main__")
    mains = {f"labs {name}": (labs.main, [name]) for name in labs.COMMANDS}
    mains["gradescope"] = importlib.import_module("labtools.grading.gradescope").main, []
    for command, call in mains.items():
        for flag, action in named(actions(*call)):
            suffix = " without a value" if action.nargs == 0 else ""
            yield f"{command} {flag}{suffix}"
            yield from (f"{command} {flag} {choice}" for choice in action.choices or ())


def named(actions):
    """Yield each action with each of its flags, or with its place among the positional ones."""
    for place, action in enumerate(sorted(actions, key=is_option), 1):
        for flag in action.option_strings or [f"argument {place}"]:
            yield flag, action


def is_option(action):
    return bool(action.option_strings)


def wire(proto):
    """Yield each RPC and each field of a .proto."""
    from google.protobuf.descriptor_pb2 import FileDescriptorSet
    from grpc_tools import protoc

    with tempfile.TemporaryDirectory() as folder:
        protoc.main(["protoc", f"-I{proto.parent}", f"-o{folder}/set", proto.name])
        (file,) = FileDescriptorSet.FromString(Path(folder, "set").read_bytes()).file
    yield f"{proto.name} in the package {file.package}"
    for owner in (*file.service, *file.message_type, *file.enum_type):
        for kind in ("method", "field", "value", "nested_type"):
            for part in getattr(owner, kind, ()):
                yield f"{proto.name}:{owner.name}.{part.name} {' '.join(str(part).split())}"


def surface(folder, release=None):
    is_package = folder.name == "labtools"
    sys.path[0] = str(folder.parent if is_package else folder)
    modules = look_up(release["modules"] if release else modules_in(folder))
    own = (name for module in modules.values() for name in own_names(module))
    shown = shown_members(folder.parent) if is_package and "labtools" not in modules else []
    offered = [f"{kind}.{name}" for kind in OF_A_SCENE for name in shown]
    names = look_up(release["names"] if release else [*own, *offered])
    of_scripts = (flag for module in modules.values() for flag in script_flags(module))
    return {
        "modules": list(modules),
        "names": {name: parameters(thing) for name, thing in names.items()},
        "flags": list(command_flags() if is_package else of_scripts),
        "wire": [line for proto in folder.glob("*.proto") for line in wire(proto)],
        "page": [file.name for file in folder.glob("page/*")],
    }


if __name__ == "__main__":
    release = json.load(sys.stdin) if "--again" in sys.argv else None
    print(json.dumps(surface(Path(sys.argv[1]), release)))
