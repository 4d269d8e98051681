"""The files of earlier releases, from git's history, to write stored data or to run as programs."""

import atexit
import functools
import io
import shutil
import subprocess
import tempfile
import zipfile
from pathlib import Path

import pytest

from labtools.catalog import ROOT, plain_folder

RELEASES = {
    "a784c89": "1.0.0",
    "cab5e79": "1.0.1",
    "fd99408": "1.1.0",
    "6aaaec8": "1.2.0",
    "4223893": "1.3.0",
    "16cfb94": "1.4.0",
    "8452a99": "1.5.0",
    "b9e0069": "1.6.0",
    "1255a9c": "1.7.0",
    "aaa38b8c": "1.8.0",
    "4203d1b4": "1.9.0",
    "9ee315ae": "1.10.0",
    "eb4ea1c9": "1.11.0",
    "ba208116": "1.12.0",
    "5be9efe4": "1.13.0",
    "e153c9eb": "1.14.0",
    "437ee3fb": "1.15.0",
    "5edf8c42": "1.16.0",
}
LATEST = list(RELEASES)[-1]


def since(version: str) -> list[str]:
    """Return the commits of this release and of all later ones."""
    return list(RELEASES)[list(RELEASES.values()).index(version) :]


def labs_since(version: str) -> list[tuple[str, str]]:
    """Return (lab, commit) for each lab of the course, in this release and in all later ones."""
    labs = "1", "2", "3", "4", "5", "6", "6b"
    pairs = [(lab, commit) for lab in labs for commit in since(version)]
    return pairs + [("6c", commit) for commit in since(version) if commit in since("1.5.0")]


@functools.cache
def unpacked(commit: str, *paths: str) -> Path:
    """Return a temporary folder with a release, or these paths of it; skip without the history."""
    command = ["git", "archive", "--format=zip", "-0", commit, *paths]
    try:
        archive = subprocess.run(command, cwd=ROOT, capture_output=True, check=True).stdout
    except OSError, subprocess.CalledProcessError:
        pytest.skip(f"needs a git clone that has the release {commit}")
    folder = tempfile.mkdtemp(prefix=f"release-{commit}-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    with zipfile.ZipFile(io.BytesIO(archive)) as files:
        files.extractall(folder)
    return Path(folder)


def plain_of(commit: str, lab: str) -> Path:
    """Return a temporary folder with a release's plain solution of a lab, such as "6b"."""
    if commit in since("1.7.0"):  # The old path is a symbolic link there, which zipfile drops.
        path = plain_folder(lab).relative_to(ROOT).as_posix()
    else:
        path = f"labtools/course/plain/lab{lab}"
    return unpacked(commit, path) / path
