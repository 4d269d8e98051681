"""From a platform's download to the reports, with real programs."""

import re

import pytest

from tests.grading.samples import lab_files, put, zipped
from tests.tools.commands import labs

pytestmark = pytest.mark.slow
NO_RETRY = """
import os, socket, sys
host, port = sys.argv[1].split(":")
sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
sock.settimeout(0.5)
sock.sendto(f"s | 0 | {sys.argv[3]} | {os.path.getsize(sys.argv[2])}".encode(), (host, int(port)))
sock.recv(100)
"""


def grade(folder, export, test):
    put(folder, {"submissions.zip": zipped(export), "rubric.csv": f"lab;test;points\n1;{test};10"})
    paths = folder / "submissions.zip", folder / "out", "--rubric", folder / "rubric.csv"
    done = labs("grade", *paths, "--labs", "1", "--no-sandbox")
    assert done.returncode == 0, done.stderr
    return (folder / "out/gradebook.csv").read_text().splitlines()[1:]


def test_overrides_start_an_odd_program_and_survive_regrading(tmp_path):
    files = lab_files(1)
    needs_a_word = "import sys\nassert sys.argv.pop(1) == 'serve'\n" + files["server.py"]
    export = {"doe_12_34_main-1.py": needs_a_word, "doe_12_35_client.py": files["client.py"]}
    assert grade(tmp_path, export, "file_is_saved") == ["doe,12,,0,0"]
    with (tmp_path / "out/overrides.csv").open("a") as file:
        file.write("12,1,,,-2,server,main.py serve {port},Use the command line of the task\n")
    assert grade(tmp_path, export, "file_is_saved") == ["doe,12,,8,8"]
    assert grade(tmp_path, export, "start_is_acked") == ["doe,12,,8,8"]
    assert "Use the command line" in (tmp_path / "out/doe_12/report.md").read_text()


def test_the_diagram_of_a_client_without_retry_ends_with_the_lost_ack(tmp_path):
    export = {"doe_12_34_lab.zip": zipped(lab_files(1) | {"client.py": NO_RETRY})}
    grade(tmp_path, export, "client_repeats_what_is_not_acked")
    page = (tmp_path / "out/doe_12/report.html").read_text("utf-8").partition("The whole run")[0]
    events = re.findall(r'class="event (message lost|message|failure)', page)
    assert events == ["message", "message lost", "failure"]
