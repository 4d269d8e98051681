"""Adapt the chapters of docs/tutorial/ to a kit, which has neither our solutions nor our manual.

In a kit, students experiment on a copy of their own lab. So each chapter gets another section
"Set up", and loses the sections that are marked as being only for a clone.
"""

import re
from collections.abc import Sequence
from pathlib import Path

from labtools.catalog import REPLICATION, ROOT, LabId, label, slug
from labtools.course.files import Files
from labtools.course.templates import render
from labtools.datatypes.files import verbatim
from labtools.datatypes.results import Test

SOURCE = ROOT / "docs" / "tutorial"
FOLDER = "tutorial"  # in a kit
CHAPTERS: dict[LabId, str] = {
    1: "1-lost-ack.md",
    5: "2-ring.md",
    6: "3-race.md",
    REPLICATION: "4-figure-8.md",
}
ONLY_IN_A_CLONE = "<!-- only in a clone -->"


def for_kit(labs: Sequence[LabId], visible: Sequence[Test]) -> Files:
    """Return the chapters that can run in a kit with these labs and checks, and their pictures."""
    files = {}
    for lab, name in CHAPTERS.items():
        if lab not in labs:
            continue
        chapter = _adapted(SOURCE / name, lab)
        checks = {test.test for test in visible if test.lab == lab}
        if not _can_run(chapter, checks):
            continue
        files[f"{FOLDER}/{name}"] = chapter
        for picture in re.findall(r"\]\(([\w-]+\.png)\)", chapter):
            files[f"{FOLDER}/{picture}"] = verbatim(SOURCE / picture)
    return files


def _adapted(path: Path, lab: LabId) -> str:
    """Return the text of a chapter for a kit."""
    sections = []
    for section in re.split(r"(?m)^(?=## )", path.read_text("utf-8")):
        if section.startswith("## Set up\n"):
            sections.append(render("set-up.md", lab=label(lab), folder=slug(lab)))
        elif ONLY_IN_A_CLONE not in section:
            sections.append(section)
    text = "".join(sections).rstrip() + "\n"
    text = text.replace(f"../../labtools/course/tasks/{slug(lab)}.md", f"../{slug(lab)}/TASK.md")
    # A link into the manual would lead nowhere, so only its words stay.
    return re.sub(r"\[([^]]+)\]\(\.\./glossary\.md[^)]*\)", r"\1", text)


def _can_run(chapter: str, checks: set[str]) -> bool:
    """Tell whether the kit's rubric has the checks that the commands of a chapter run."""
    if "$ labs check" not in chapter:
        return True
    named = set(re.findall(r"--only (\w+)", chapter))
    return bool(checks) and named <= checks
