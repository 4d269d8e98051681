"""Run the classic scenarios on a student's folder, with pytest: labs scenarios lab6b"""

import argparse
import os
import sys
from pathlib import Path

import pytest

from labtools.common.arguments import Parser
lazy from labtools.simulation.commands.for_tests import driving
lazy from labtools.simulation.commands.options import LABS
lazy from labtools.simulation.judging.findings import CHECK_FIRST

_HERE = Path(__file__).parent


class _Folder:
    """A plugin of pytest that gives each scenario its argument `folder`."""

    def __init__(self, path: Path) -> None:
        self._path = path

    @pytest.fixture
    def folder(self) -> Path:
        return self._path


def main(argv: list[str] | None = None) -> int:
    parser = Parser(
        "scenarios",
        "Play the classic scenarios of Raft on your own lab 6, 6b or 6c. Options after the folder"
        " go to pytest.",
        "lab6b -k figure_8",
    )
    parser.add_argument("folder", type=Path, help="the folder with your server.py")
    parser.add_argument("options", nargs=argparse.REMAINDER, help="of pytest, such as -k or -x")
    args = parser.parse_args(argv)
    try:
        with driving(args.folder) as driver:
            lab = driver.lab_name
    except (ValueError, RuntimeError) as error:
        print(f"labs scenarios: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130
    files = [str(_HERE / f"lab{name}.py") for name in LABS[: LABS.index(lab) + 1]]
    print(f"This is lab {lab}. The source of its scenarios is in {_HERE}", flush=True)
    # The settings of a project around this folder must not apply, and nothing is written there.
    alone = ["-c", os.devnull, f"--rootdir={_HERE}", "--noconftest", "-p", "no:cacheprovider"]
    # Otherwise pytest lists each folder above this one, and fails if it may not read one of them.
    alone.append(f"--confcutdir={_HERE}")
    options = ["--verbose", "--no-header", *alone, *args.options]
    status = pytest.main([*files, *options], plugins=[_Folder(args.folder)])
    if status == pytest.ExitCode.TESTS_FAILED:
        print(CHECK_FIRST)
    return status
