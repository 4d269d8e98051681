"""What every script needs: a Python that is too old, or a missing package, is one line."""

import ast
import sys

import pytest

from labtools.catalog import ROOT
from tests.all_labs.scripts import PROMPT, SCRIPTS


def test_a_python_that_is_too_old_is_one_line_with_what_is_needed(spawn, patched):
    environment = patched("import sys; sys.version_info = (3, 14, 2)")
    process = spawn(*PROMPT, env=environment)
    assert process.wait() == 1
    assert process.err == (f"client.py: needs Python 3.15 or later, not 3.14 ({sys.executable})\n")


@pytest.mark.slow
@pytest.mark.parametrize("path", [ROOT / script for script, _ in SCRIPTS], ids=str)
def test_an_old_python_can_parse_a_script_up_to_that_line(path):
    oldest = (3, 7) if path.parent.name == "lab02_tcp_threads" else (3, 8)
    ast.parse(path.read_text(), feature_version=oldest)
    for file in (ROOT / "lab01_udp").glob("cli/*.py"):  # what `import cli` loads in every lab
        ast.parse(file.read_text(), feature_version=(3, 7))


@pytest.mark.parametrize(
    "package, distribution",
    [
        ("zmq", "pyzmq"),
        ("grpc", "grpcio"),
        ("grpc_tools", "grpcio-tools"),
        ("google", "protobuf"),
    ],
)
def test_a_missing_package_is_one_line_with_both_ways_to_get_it(
    spawn, patched, package, distribution
):
    environment = patched(f"import sys; sys.modules[{package!r}] = None")
    lab = "lab03_zmq" if package == "zmq" else "lab04_grpc"
    process = spawn(f"{lab}/server.py", env=environment)
    assert process.wait() == 1
    assert process.err.count("\n") == 1
    for part in (f"package {distribution} is", "make venv", "pip install pyzmq grpcio-tools`"):
        assert part in process.err
