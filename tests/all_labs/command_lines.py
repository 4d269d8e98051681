"""Run one script with many command lines: import it once, then fork a process for each.

    python tests/all_labs/command_lines.py lab04_grpc/client.py

reads the command lines from stdin, as a JSON list of lists, and prints a JSON list of [exit status,
stdout, stderr]. Importing gRPC takes ten times as long as parsing a command line.
"""

import importlib
import json
import os
import sys
import tempfile
from pathlib import Path


def run_main() -> int:
    """Run the script, and write out what it has printed; return its exit status."""
    try:
        return script.main()
    except SystemExit as end:
        return end.code
    finally:
        sys.modules["cli"].printing.flush()
        sys.stdout.flush()


path = Path(sys.argv[1])
sys.path[0] = str(path.parent)
script = importlib.import_module(path.stem)
results = []
for arguments in json.load(sys.stdin):
    with tempfile.TemporaryFile() as out, tempfile.TemporaryFile() as err:
        child = os.fork()
        if not child:
            os.dup2(out.fileno(), 1)
            os.dup2(err.fileno(), 2)
            sys.argv = [str(path), *arguments]
            os._exit(run_main())  # to unload all modules would take longer than the test
        status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        texts = [os.pread(file.fileno(), 1_000_000, 0).decode() for file in (out, err)]
        results.append([status, *texts])
json.dump(results, sys.stdout)
