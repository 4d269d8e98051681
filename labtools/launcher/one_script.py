"""Run a script of a lab, wherever the labs are installed: labs run 4 server 5555"""

import argparse
import runpy
import sys
from pathlib import Path

from labtools.catalog import full_folder, label, parse_lab
from labtools.common.arguments import Parser


def scripts(lab: int) -> dict[str, Path]:
    """Return the scripts of a lab, by their names in lower case."""
    files = sorted(full_folder(lab).glob("*.py"))
    runnable = [path for path in files if b'__name__ == "__main__"' in path.read_bytes()]
    return {path.stem.lower(): path for path in runnable}


def main(argv: list[str] | None = None) -> int:
    parser = Parser("run", "Run one script of a lab in the current directory.", "4 server 5555")
    parser.add_argument("lab", type=parse_lab, help="1 to 6")
    parser.add_argument("script", help="such as server, client or node")
    rest = parser.add_argument("arguments", nargs=argparse.REMAINDER, help="of the script")
    rest.required = False
    args = parser.parse_args(argv)
    known = scripts(args.lab)
    script = known.get(args.script.lower().removesuffix(".py"))
    if not script:
        parser.error(f"lab {label(args.lab)} has no {args.script!r}, only {', '.join(known)}")
    # In this process, so that the script itself gets the signals; Windows has no exec.
    sys.argv = [str(script), *args.arguments]
    sys.path.insert(0, str(script.parent))
    runpy.run_path(str(script), run_name="__main__")
    return 0
