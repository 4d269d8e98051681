"""The rule for the options that decide a lab's marks. Nothing here reads or changes a file.

A download keeps the options that were typed or reset for it. For any other option, a lab takes the
value of its class. A lab without marks has no class, and takes that of the newest lab. But it takes
the rubric of an earlier lab's class if that was corrected since.
"""

import math
from collections import Counter
from collections.abc import Container
from dataclasses import dataclass, replace
from typing import Any

from labtools.catalog import LabId, label, order
from labtools.semester.storage.copies import as_typed
from labtools.semester.storage.record import NOTHING, Semester
from labtools.semester.storage.saved_settings import (
    LAB_OPTIONS,
    Download,
    LabOptions,
    SavedFile,
    SavedSettings,
)


@dataclass(frozen=True)
class Choice:
    """The options of a lab in this run."""

    options: LabOptions
    is_new_lab: bool
    class_origin: str  # where those come from that were not typed; "" if they are the defaults
    has_corrected_rubric: bool = False

    def origin_of(self, name: str) -> str:
        """Return where an option comes from that this run's command line leaves out."""
        if name == "rubric" and self.has_corrected_rubric:
            return "as you have corrected it for an earlier lab"
        return "kept by this download" if name in self.options.typed else self.class_origin


def choose(
    semester: Semester, saved: SavedSettings, download: Download, lab: LabId, given: dict[str, Any]
) -> Choice:
    """Apply the rule to a lab of a download. In `given`, None stands for an option's default."""
    own_class = class_of(semester, saved, lab)
    source_lab = lab if own_class else _newest_lab(semester, saved) or lab
    source = own_class or class_of(semester, saved, source_lab)
    of_class = source.options[source_lab] if source else LabOptions()
    own = download.options.get(lab) or _for_further_lab(download, "labs" in given)

    options = LabOptions(typed=[name for name in LAB_OPTIONS if name in given or name in own.typed])
    for name in LAB_OPTIONS:
        owner = own if name in own.typed else of_class
        value = given.get(name, getattr(owner, name))
        if value is not None:
            setattr(options, name, value)
        # A map names the folders of one download, so no other download misses it.
        if name in owner.lost and name not in given and (owner is own or name != "map"):
            options.lost.append(name)

    origin = "as before" if source is download and own_class else ""
    if source and not origin:
        origin = "as for the class" if own_class else f"as for lab {label(source_lab)}"
        origin += f" in {as_typed(source.path)}" if source.path else ""
    return Choice(options, not own_class, origin)


def with_rubric(choice: Choice, corrected: SavedFile) -> Choice:
    options = choice.options
    options.rubric = corrected
    options.lost = [name for name in options.lost if name != "rubric"]
    return replace(choice, has_corrected_rubric=True)


def class_of(semester: Semester, saved: SavedSettings, lab: LabId) -> Download | None:
    """Return the download that has brought a lab of most students; in a tie, the earlier one."""
    students: Counter[str] = Counter()
    for account in semester:
        works = (work for work in account.works_on(lab) if work.content != NOTHING)
        students.update({key for work in works for key in (work.download, *work.earlier_downloads)})
    keys = [key for key, download in saved.downloads.items() if lab in download.options]
    return saved.downloads[max(keys, key=students.__getitem__)] if keys else None


def _for_further_lab(download: Download, has_labs_option: bool) -> LabOptions:
    """Return a download's options for a lab that it has not been graded for.

    What was typed beside --labs is only for those labs.
    """
    if has_labs_option or download.labs or not download.options:
        return LabOptions()
    *_, last_options = download.options.values()
    return last_options


def pass_on(
    saved: SavedSettings, lab: LabId, of_class: Download, before: LabOptions, given: Container[str]
) -> None:
    """Give the class's new rubric and edition to the downloads that take them from it."""
    now = of_class.options[lab]
    is_edited = now.rubric and before.rubric and now.rubric.path == before.rubric.path
    for download in saved.downloads.values():
        options = download.options.get(lab)
        if not options or download is of_class:
            continue
        # The teacher may have typed for it the very file that is corrected now.
        has_that_file = is_edited and options.rubric == before.rubric
        if "rubric" in given and ("rubric" not in options.typed or has_that_file):
            options.rubric = now.rubric
            options.points = now.points
            options.lost = [name for name in options.lost if name != "rubric"]
        if "task_edition" in given and "task_edition" not in options.typed:
            options.task_edition = now.task_edition


def out_of(semester: Semester, saved: SavedSettings) -> dict[tuple[str, LabId], float]:
    """Return `Run.out_of`: the class's points, for each download with a rubric of its own."""
    points: dict[tuple[str, LabId], float] = {}
    for lab in semester.labs:
        of_class = class_of(semester, saved, lab)
        if not of_class:
            continue
        keys = [""]  # Points for a student who has handed in nothing come from no download.
        for key, download in saved.downloads.items():
            options = download.options.get(lab, LabOptions())
            if download is not of_class and "rubric" in options.typed:
                keys.append(key)
        points |= {(key, lab): of_class.options[lab].points for key in keys}
    return points


def _newest_lab(semester: Semester, saved: SavedSettings) -> LabId | None:
    """Return the lab that was the last to get its first mark."""
    first_marks = {lab: math.inf for one in saved.downloads.values() for lab in one.options}
    for entry in (entry for account in semester for entry in account.history):
        if entry.lab in first_marks:
            first_marks[entry.lab] = min(first_marks[entry.lab], entry.date)
    return max(first_marks, key=lambda lab: (first_marks[lab], order(lab)), default=None)
