"""The Python that programs under test get: the standard library and the labs' packages."""

import functools
import importlib.util
import os
import shutil
import sys
from pathlib import Path
from typing import IO

from labtools.sandbox.helpers import semaphore_prefix
from labtools.slicing import usage, values

# The modules of pyzmq, grpcio, grpcio-tools and protobuf, and what grpcio imports.
OFFERED = "zmq", "grpc", "grpc_tools", "google.protobuf", "typing_extensions"
_BESIDE_OFFERED = "pyzmq*", "grpcio*", "protobuf*"  # their bundled libraries and metadata
# The only variables that programs inherit: they get no secrets and no proxy.
INHERITED = "PATH", "LANG", "LC_ALL", "LD_LIBRARY_PATH", "SYSTEMROOT", "COMSPEC"


@functools.cache
def executable() -> Path:
    """Return the interpreter itself, not a virtual environment's link to it."""
    if sys.platform == "win32":
        # The Microsoft Store's Python may only be started through its alias, not from its folder.
        # This is the path that `venv` uses; it must not be resolved.
        return Path(getattr(sys, "_base_executable", sys.executable))
    base = Path(sys.base_prefix, "bin", "python{}.{}".format(*sys.version_info))
    return (base if base.exists() else Path(sys.executable)).resolve()


@functools.cache
def packages() -> dict[str, Path]:
    """Return the folder in which each offered top-level module is installed."""
    found = {}
    for module in OFFERED:
        top = module.partition(".")[0]
        spec = importlib.util.find_spec(top) and importlib.util.find_spec(module)
        if spec and spec.origin:
            depth = module.count(".")
            if spec.submodule_search_locations:  # a package, whose origin is its __init__.py
                depth += 1
            found[top] = Path(spec.origin).parents[depth].resolve()
    return found


@functools.cache
def package_files() -> set[Path]:
    """Return the files and folders of the offered packages, without what else is installed."""
    found: set[Path] = set()
    for name, folder in packages().items():
        for pattern in name, f"{name}.py", *_BESIDE_OFFERED:
            found.update(folder.glob(pattern))
    return found


def environment(home: Path, site: str) -> dict[str, str]:
    """Write the start-up module below `home`; return the variables of a program."""
    startup = home / "startup"
    startup.mkdir()
    shutil.copyfile(Path(__file__).with_name("startup.py"), startup / "sitecustomize.py")
    variables = {name: os.environ[name] for name in INHERITED if name in os.environ}
    return variables | {
        "PATH": os.pathsep.join([str(executable().parent), variables.get("PATH", os.defpath)]),
        **dict.fromkeys(("HOME", "USERPROFILE", "TMPDIR"), str(home)),
        **dict.fromkeys(("USER", "LOGNAME"), "student"),  # Their user id may have no account.
        "LABS_PACKAGES": "\n".join(f"{name}={folder}" for name, folder in packages().items()),
        "LABS_SEMAPHORES": semaphore_prefix(home),
        "PYTHONPATH": os.pathsep.join(filter(None, [str(startup), site])),
        "PYTHONUNBUFFERED": "1",  # the assignment asks for no flush
        "PYTHONUTF8": "1",
        "PYTHONWARNINGS": "ignore",  # a warning quotes the source, and would be read as an answer
        "PYTHONDONTWRITEBYTECODE": "1",
        "PYTHONBREAKPOINT": "0",  # a debugger would wait for input without end
    }


def add_probe(name: str, variables: dict[str, str]) -> IO[bytes]:
    """Let the programs with these variables use stacks.py or tracer.py; return its open log."""
    module = Path(variables["HOME"], "startup", f"_labs_{name}.py")
    shutil.copyfile(Path(__file__).with_name(f"{name}.py"), module)
    if name == "tracer":
        shutil.copyfile(usage.__file__, module.with_name("_labs_usage.py"))
        shutil.copyfile(values.__file__, module.with_name("_labs_values.py"))
    log = module.with_suffix(".log")
    variables[f"LABS_{name.upper()}"] = str(log)
    return log.open("w+b", buffering=0)
