"""Let `pytest` in a lab's folder, or `pytest lab05_chord`, also run our tests of that lab.

pytest reads this file for a user's own tests too, and their package may be named `tests`. So it
imports nothing from ours; the settings of our suite are in tests/conftest.py.
"""

import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parent
ASSIGNMENT_ON_WINDOWS = "tests/windows/test_labs.py::test_the_assignment_holds"


def tests_of(folder: Path) -> list[str]:
    """Return our tests of a lab's folder, and none for any other path."""
    if folder.parent != ROOT.resolve() or not folder.match("lab0?_*"):
        return []
    if sys.platform == "win32":
        return [f"{ROOT}/{ASSIGNMENT_ON_WINDOWS}[lab{folder.name[4]}]"]
    return [str(ROOT / "tests" / folder.name[:5])]


def pytest_configure(config: pytest.Config) -> None:
    for argument in list(config.args):
        folder = (config.invocation_params.dir / argument).resolve()
        has_own_package = folder != ROOT.resolve() and (folder / "tests/__init__.py").exists()
        if has_own_package and (folder / "tests/conftest.py").exists():
            continue  # pytest has imported it by now, so our `tests` can no longer be imported.
        if has_own_package:
            # In no other mode can two packages have the same name.
            config.option.importmode = "importlib"
        # Lab by lab: ours unload the last lab's modules, so users' files may share a name.
        position = config.args.index(argument)
        config.args[position:position] = tests_of(folder)
