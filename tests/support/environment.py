"""The environment variables of a test and of its programs: the same for every user.

Too many variables change what Python, gRPC, make, git or a terminal does to list them. So this
lists the few that a test inherits, as tox does. A test about any other variable sets it itself.
"""

import os
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

INHERITED = (
    # Where the programs, libraries and packages are.
    *("PATH", "LD_LIBRARY_PATH", "DYLD_*", "NIX_LD*", "PYENV_*", "SDKROOT", "DEVELOPER_DIR"),
    *("PYTHONPATH", "PYTHONHOME", "PYTHONUSERBASE", "PYTHONNOUSERSITE"),
    # The user, the user's folders, and the time zone, which this process has read already.
    *("USER", "LOGNAME", "HOME", "TMPDIR", "PYTHONPYCACHEPREFIX", "TZ"),
    # Programs on Windows need these.
    *("SYSTEMROOT", "SYSTEMDRIVE", "WINDIR", "COMSPEC", "PATHEXT", "PROCESSOR_ARCHITECTURE"),
    *("USERNAME", "USERPROFILE", "APPDATA", "LOCALAPPDATA", "PROGRAMDATA", "TEMP", "TMP"),
    *("PROGRAMFILES*", "NUMBER_OF_PROCESSORS", "CONDA_*", "WINE*"),
    # This run of the suite has set these, or the tool that has started it.
    *("LABS_TEST_RUN", "LABS_LOSSY", "PYTEST_XDIST_*", "PYTEST_CURRENT_TEST", "CI"),
    *("HYPOTHESIS_STORAGE_DIRECTORY", "COVERAGE_*", "COV_CORE_*"),
)
FIXED = {
    "LANG": "C.UTF-8",
    "TERM": "xterm",
    # The labs set these when a test imports them, and gRPC in this process may read them later.
    "GRPC_VERBOSITY": "NONE",
    "GRPC_DNS_RESOLVER": "native",
    "GRPC_ENABLE_FORK_SUPPORT": "0",
    # These keep the user's own settings of the line editors and of git out.
    "INPUTRC": os.devnull,
    "EDITRC": os.devnull,
    "GIT_CONFIG_GLOBAL": os.devnull,
}


def replace(patch: pytest.MonkeyPatch, cache: Path) -> None:
    """Set this environment. In `cache`, `labs check` remembers its last run."""
    for name in list(os.environ):
        if not any(fnmatchcase(name, pattern) for pattern in INHERITED):
            patch.delenv(name)
    for name, value in FIXED.items():
        patch.setenv(name, value)
    patch.setenv("XDG_CACHE_HOME", str(cache))
