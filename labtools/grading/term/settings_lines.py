"""Put the saved settings into words, for the top of index.html and for --undo."""

from collections import defaultdict
from collections.abc import Container, Iterable
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.common.words import counted
from labtools.grading.reports.marks import labs_in_order
from labtools.grading.reports.pages import local_time
from labtools.grading.submissions import rubrics
from labtools.grading.term.copies import COPIES
from labtools.grading.term.record import Work
from labtools.grading.term.saved_settings import LabOptions, SavedFile, SavedSettings, from_out


def describe(
    saved: SavedSettings, out: Path, works: Iterable[Work] = (), behind: Container[Work] = ()
) -> list[str]:
    """Return a line for the labs that share their options, and one for each other setting.

    Args:
        works: the submissions that count. Their downloads tell how each lab was graded.
        behind: those of them that have an earlier rubric than their download.
    """
    by_lab: dict[LabId, list[Work]] = {lab: [] for lab in saved.of_labs}
    for work in works:
        by_lab.setdefault(work.lab, []).append(work)
    labs_by_options = defaultdict(list)
    for lab in labs_in_order(by_lab):
        ways = _ways_graded(saved, lab, by_lab[lab], behind, out)
        for text, places in ways.items():
            where = f" (in {' and '.join(sorted(places))})" if len(ways) > 1 else ""
            labs_by_options[text].append(f"{label(lab)}{where}")
    lines = [f"Lab {', '.join(labs)}: {text}" for text, labs in labs_by_options.items()]
    lines.append(f"A new lab: {_options(saved.of_new_labs, out)}")
    lines.append(f"Roster: {from_out(saved.roster.path, out) if saved.roster else 'none'}")
    lines += [f"Column of lab {label(lab)}: {title}" for lab, title in saved.columns.items()]
    if saved.overrides:
        lines.append(f"Overrides: {from_out(saved.overrides.path, out)}")
    if saved.no_sandbox:
        lines.append("--no-sandbox: programs run even where no sandbox works")
    return lines


def _ways_graded(
    saved: SavedSettings, lab: LabId, works: list[Work], behind: Container[Work], out: Path
) -> dict[str, set[str]]:
    """Return the options that these submissions of a lab have, each with their downloads' paths."""
    if not works:
        options = saved.of_labs[lab]
        return {_options(options, out, _version(saved, options.rubric, lab)): set()}
    ways = defaultdict(set)
    for digest, download in saved.downloads.items():
        own = [work for work in works if work.download == digest]
        if not own or lab not in download.of_labs:
            continue
        place = from_out(download.path, out)
        options = download.options_used(lab)
        count = sum(work in behind for work in own)
        if count < len(own):
            ways[_options(options, out, _version(saved, options.rubric, lab))].add(place)
        if count:
            ways[f"an earlier rubric, for {counted(count, 'mark')}"].add(place)
    if any(work.download not in saved.downloads for work in works):
        ways["the options were not saved"] = {"earlier downloads"}
    return ways


def _version(saved: SavedSettings, rubric: SavedFile | None, lab: LabId) -> str:
    """Return what tells this version of a rubric from the file's other versions."""
    if not rubric:
        return ""
    remarks = []
    if date := saved.rubric_dates.get(rubric.checksum):
        remarks.append(f"as saved on {local_time(date)}")
    if rubric.path.exists() and not rubrics.have_same_rows(lab, rubric.copy, rubric.path):
        remarks.append("your file has other rows now")
    return f" ({'; '.join(remarks)})" if remarks else ""


def _options(options: LabOptions, out: Path, version: str = "") -> str:
    parts = [_rubric(options.rubric, out) + version]
    if options.map:
        parts.append(f"--map {from_out(options.map.path, out)}")
    if options.seed is not None:
        parts.append(f"--seed {options.seed}")
    if options.packages:
        parts.append(f"--with {' '.join(options.packages)}")
    if options.task_edition:
        parts.append(f"--task-edition {options.task_edition}")
    if options.simulate:
        parts.append("--simulate")
    return ", ".join(parts)


def _rubric(rubric: SavedFile | None, out: Path) -> str:
    if not rubric:
        return "the built-in rubric"
    if rubric.path.is_relative_to((out / COPIES).resolve()):
        return f"the saved copy of the rubric {rubric.path.name}"
    return f"--rubric {from_out(rubric.path, out)}"
