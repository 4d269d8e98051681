"""The rule for the options that decide a lab's marks. Nothing here reads or changes a file.

A download keeps the options that were typed or reset for it. For any other option, a lab takes the
value of its class. A lab without marks has no class, and takes that of the newest lab.
"""

import math
from collections import Counter
from dataclasses import dataclass
from typing import Any

from labtools.catalog import LabId, label, order
from labtools.grading.term.copies import as_typed
from labtools.grading.term.record import NOTHING, Term
from labtools.grading.term.saved_settings import LAB_OPTIONS, Download, LabOptions, SavedSettings


@dataclass(frozen=True)
class Choice:
    """The options of a lab in this run."""

    options: LabOptions
    is_new_lab: bool
    class_origin: str  # where those come from that were not typed; "" if they are the defaults

    def origin_of(self, name: str) -> str:
        """Return where an option comes from that this run's command line leaves out."""
        return "kept by this download" if name in self.options.typed else self.class_origin


def choose(
    term: Term, saved: SavedSettings, download: Download, lab: LabId, given: dict[str, Any]
) -> Choice:
    """Apply the rule to a lab of a download. In `given`, None stands for an option's default."""
    own_class = class_of(term, saved, lab)
    source_lab = lab if own_class else _newest_lab(term, saved) or lab
    source = own_class or class_of(term, saved, source_lab)
    of_class = source.options[source_lab] if source else LabOptions()
    own = download.options.get(lab) or _for_further_lab(term, saved, download, "labs" in given)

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


def class_of(term: Term, saved: SavedSettings, lab: LabId) -> Download | None:
    """Return the download from which most of a lab's marks come; in a tie, the earlier one."""
    works = (account.current[lab] for account in term if lab in account.current)
    marks = Counter(work.download for work in works if work.content != NOTHING)
    keys = [key for key, download in saved.downloads.items() if lab in download.options]
    return saved.downloads[max(keys, key=marks.__getitem__)] if keys else None


def _for_further_lab(
    term: Term, saved: SavedSettings, download: Download, is_named: bool
) -> LabOptions:
    """Return a download's options for a lab that it has not been graded for.

    A class may hand in all its labs each week. This week's rubric is then not last week's.
    """
    if not download.options:
        return LabOptions()
    *_, last_lab = download.options
    if is_named and class_of(term, saved, last_lab) is download:
        return LabOptions()
    return download.options[last_lab]


def _newest_lab(term: Term, saved: SavedSettings) -> LabId | None:
    """Return the lab that was the last to get its first mark."""
    first_marks = {lab: math.inf for one in saved.downloads.values() for lab in one.options}
    for entry in (entry for account in term for entry in account.history):
        if entry.lab in first_marks:
            first_marks[entry.lab] = min(first_marks[entry.lab], entry.date)
    return max(first_marks, key=lambda lab: (first_marks[lab], order(lab)), default=None)
