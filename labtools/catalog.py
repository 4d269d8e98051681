"""Which labs there are, what users call them, and where their files are."""

import argparse
import re
from collections.abc import Iterable
from pathlib import Path

PACKAGE = Path(__file__).resolve().parent
# The folder with the six lab folders: a wheel has them in the package, a checkout beside it.
ROOT = PACKAGE / "labs" if (PACKAGE / "labs").is_dir() else PACKAGE.parent
TASKS = PACKAGE / "course" / "tasks"
LABS = [
    "lab01_udp",
    "lab02_tcp_threads",
    "lab03_zmq",
    "lab04_grpc",
    "lab05_chord",
    "lab06_raft",
]
HAS_SOLUTIONS = (ROOT / LABS[0] / "plain").is_dir()  # a kit has none
LabId = int | str  # the number of one of our labs, or the name of a teacher's own
LAB_NAME = re.compile(r"(?!lab[\d_-]|lab$)[a-z][a-z\d_-]*")  # of a teacher's lab
REQUIRED = (1, 2, 3, 4, 5, 6)
REPLICATION = 7  # Raft's optional second half, which users know as lab 6b
DURABILITY = 8  # lab 6c
OPTIONAL = {REPLICATION: "6b", DURABILITY: "6c"}  # Each builds on the lab before it.
# By label: the files that a student copies from an earlier lab, with their names there.
EARLIER_WORK = {
    "6b": {"election.py": ("6", "server.py")},
    "6c": {"election.py": ("6b", "election.py"), "replication.py": ("6b", "server.py")},
}


def label(lab: LabId) -> str:
    """Return the name of a lab as users read and type it: "1" to "6", "6b", "6c", or a word."""
    return lab if isinstance(lab, str) else OPTIONAL.get(lab, str(lab))


def slug(lab: LabId) -> str:
    """Return the name of a lab in a file's or column's name: "lab6b", or a teacher's word."""
    return lab if isinstance(lab, str) else f"lab{label(lab)}"


def full_folder(lab: LabId) -> Path:
    """Return the folder of one of our labs, by its number or label; 6b and 6c have that of 6."""
    number = int(label(lab)[0])
    return ROOT / LABS[number - 1]


def plain_folder(lab: LabId) -> Path:
    """Return the folder with the plain solution of one of our labs, by its number or label."""
    name = label(lab)
    return full_folder(lab) / ("plain" if name.isdigit() else f"plain{name}")


def is_full_solution(folder: Path) -> bool:
    """Tell whether a folder is that of a full solution, or a copy of it, with our cli/."""
    return (folder / "cli" / "startup.py").is_file() and (folder / "plain").is_dir()


def order(lab: LabId) -> tuple[bool, str]:
    """Return a key that sorts our labs by number, and a teacher's after them by name."""
    return isinstance(lab, str), str(lab)


def labs_in_order(labs: Iterable[LabId]) -> list[LabId]:
    return sorted(set(labs), key=order)


def parse_lab(text: str) -> int:
    """Return the lab with this label; raise ArgumentTypeError if there is none."""
    for lab in (*REQUIRED, *OPTIONAL):
        if label(lab) == text.strip().lstrip("0").lower():
            return lab
    raise argparse.ArgumentTypeError(f"expected a lab from 1 to 6, 6b or 6c, not {text!r}")
