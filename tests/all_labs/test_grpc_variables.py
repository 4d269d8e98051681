"""Labs 4 to 6: a script sets gRPC's variables before it imports gRPC, which reads them then."""

import os
import subprocess
import sys

import pytest

from labtools.catalog import LABS, ROOT

SCRIPTS = sorted(
    path.relative_to(ROOT).as_posix()
    for lab in LABS[3:]
    for path in (ROOT / lab).glob("*.py")
    if '__name__ == "__main__"' in path.read_text("utf-8")
)
PRINT_AT_IMPORT = """
import os, sys
def print_variables(event, arguments):
    if event == "import" and arguments[0] == "grpc":
        print(os.getenv("GRPC_VERBOSITY"), os.getenv("GRPC_DNS_RESOLVER"), flush=True)
        os._exit(0)
sys.addaudithook(print_variables)
"""


@pytest.mark.slow
@pytest.mark.parametrize("script", SCRIPTS)
def test_a_script_sets_the_variables_before_it_imports_grpc(patched, script):
    environment = {name: value for name, value in os.environ.items() if "GRPC" not in name}
    environment |= patched(PRINT_AT_IMPORT)
    command = [sys.executable, ROOT / script, "--help"]
    done = subprocess.run(command, env=environment, capture_output=True, text=True)
    assert done.stderr == ""
    assert done.stdout.startswith(("NONE native\n", "usage: recover.py"))  # It needs no gRPC.
