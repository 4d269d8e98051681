"""The packages of requirements.txt that the labs do not need, and the skip for lack of one."""

import sys
from importlib.util import find_spec

import pytest

TOOLS = {"greenlet", "jinja2", "msgspec", "psutil", "tqdm", "yaml"}  # of the `labs` command
# By module: the labs' own packages, without which only labs 1 and 2 run.
OF_LABS = {"zmq": "pyzmq", "grpc": "grpcio", "grpc_tools": "grpcio-tools"}
# `pip uninstall` may leave a folder of compiled files, which is found but has no origin.
MISSING = {
    name
    for name in (*TOOLS, *OF_LABS, "hypothesis")
    if not getattr(find_spec(name), "origin", None)
}


def need(*names: str) -> None:
    """Skip the test or file that calls this, if one of these packages is missing."""
    if MISSING.intersection(names):
        # The same place and reason for all, so that pytest's summary has one line for them.
        reason = "these tests, files and folders need `pip install -r requirements.txt`"
        pytest.skip(reason, allow_module_level=True)


def require_packages_of_labs() -> None:
    """End pytest with one line, in place of an error for each file, if a lab lacks a package."""
    lacking = sorted(package for module, package in OF_LABS.items() if module in MISSING)
    if lacking:
        pytest.exit(
            f"{sys.executable} lacks {', '.join(lacking)}: activate .venv, "
            "or run `python -m pip install -r requirements.txt` in a virtual environment",
            pytest.ExitCode.USAGE_ERROR,
        )
