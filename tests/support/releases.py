"""The files of earlier releases, from git's history, for tests that run them beside today's."""

import atexit
import functools
import io
import shutil
import subprocess
import tempfile
import zipfile
from pathlib import Path

import pytest

from labtools.catalog import ROOT


@functools.cache
def unpacked(commit: str, *paths: str) -> Path:
    """Return a temporary folder with a release, or these paths of it; skip without the history."""
    command = ["git", "archive", "--format=zip", "-0", commit, *paths]
    try:
        archive = subprocess.run(command, cwd=ROOT, capture_output=True, check=True).stdout
    except (OSError, subprocess.CalledProcessError):
        pytest.skip(f"needs a git clone that has the release {commit}")
    folder = tempfile.mkdtemp(prefix=f"release-{commit}-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    with zipfile.ZipFile(io.BytesIO(archive)) as files:
        files.extractall(folder)
    return Path(folder)
