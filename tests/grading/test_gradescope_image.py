"""The zip for Gradescope, from setup.sh to results.json, with the system's own python3.

An overlay of this machine stands for the base image, so all that setup.sh installs ends with the
test. The packages come from the real registries.
"""

import json
import shutil
import socket
import subprocess
from pathlib import Path

import pytest

from labtools import sandbox
from labtools.__main__ import main
from labtools.catalog import plain_folder
from tests.grading.scripted import write_rubric
from tests.support.edits import copy_to_edit
from tests.support.machine import needs_programs

pytestmark = [pytest.mark.slow, pytest.mark.linux, needs_programs("apt-get", "unshare")]

REGISTRIES = "pypi.org", "conda.anaconda.org"
# Without /usr/local and the home folder, where this machine may have a newer Python.
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root"}
# Runs a script in a new overlay, as root in a plain container. Only /autograder is kept.
IN_A_CONTAINER = """
mount -t tmpfs layers layers
mkdir layers/upper layers/work layers/root
mount -t overlay image -o lowerdir=/,upperdir=layers/upper,workdir=layers/work layers/root
for folder in /proc /sys /dev; do
    mount --rbind "$folder" "layers/root$folder"
done
for file in /etc/hosts /etc/resolv.conf; do
    cp --remove-destination "$file" "layers/root$file"
done
mkdir -p layers/root/autograder
mount --bind autograder layers/root/autograder
exec chroot layers/root setpriv --bounding-set=-sys_admin,-sys_ptrace bash -ec "$1"
"""
# The steps of Gradescope's sample Dockerfile, and then those for a submission.
BUILD_AND_GRADE = """
cp /autograder/source/run_autograder /autograder/run_autograder
chmod +x /autograder/run_autograder
python3 --version >/autograder/python-before
bash /autograder/source/setup.sh
python3 --version >/autograder/python-after
cd /autograder
./run_autograder
"""


def in_a_container(folder: Path, script: str) -> subprocess.CompletedProcess[str]:
    command = ["unshare", "--mount", "sh", "-ec", IN_A_CONTAINER, "sh", script]
    return subprocess.run(command, cwd=folder, env=ENVIRONMENT, capture_output=True, text=True)


@pytest.fixture
def autograder(tmp_path: Path) -> Path:
    """Return the folder that is /autograder in the container, with the zip unpacked."""
    folder = tmp_path / "autograder"
    (folder / "results").mkdir(parents=True)
    (tmp_path / "layers").mkdir()
    if in_a_container(tmp_path, "true").returncode:
        pytest.skip("needs root, with the right to mount an overlay")
    try:
        for registry in REGISTRIES:
            socket.getaddrinfo(registry, "https")
    except OSError:
        pytest.skip("needs PyPI and conda-forge")
    # Lab 4's programs import compiled packages, whose libraries the chroot must have.
    rubric = write_rubric(tmp_path / "rubric.json", 4, server_reverses=7, client_reverses=3)
    main(["kit", "--gradescope", str(tmp_path), "--rubric", str(rubric)])
    shutil.unpack_archive(tmp_path / "autograder.zip", folder / "source")
    return folder


def test_the_built_image_gives_a_solution_all_points_in_the_chroot(autograder):
    copy_to_edit(plain_folder(4), autograder / "submission")
    done = in_a_container(autograder.parent, BUILD_AND_GRADE)
    assert done.returncode == 0, done.stdout + done.stderr
    assert sandbox.WARNINGS[sandbox.JAIL] in done.stderr
    results = json.loads((autograder / "results/results.json").read_text())
    assert results["score"] == 10, results
    assert (autograder / "python-after").read_text() == (autograder / "python-before").read_text()


def test_the_build_fails_if_python_cannot_be_installed(autograder):
    occupy_the_folder = "touch /opt/python3.15"
    done = in_a_container(autograder.parent, occupy_the_folder + BUILD_AND_GRADE)
    assert done.returncode != 0
    assert "Traceback" in done.stderr  # rattler tells why
    assert "setup.sh has failed" in done.stderr.splitlines()[-1]
    assert not (autograder / "source/.venv").exists()
