"""Tell whether a recorded result has the rubric that the settings name for it.

It has another if the run with that rubric was interrupted, or has kept the old mark.
"""

from collections import defaultdict
from collections.abc import Iterable

from labtools.catalog import LabId
from labtools.grading.common.results import Test
from labtools.grading.submissions import Unusable, rubrics
from labtools.grading.term.basis import scoring
from labtools.grading.term.record import Work
from labtools.grading.term.saved_settings import SavedFile, SavedSettings
from labtools.grading.term.upgrades import have_same_rows


def behind(saved: SavedSettings, works: Iterable[Work]) -> set[Work]:
    """Return the submissions that have another rubric than the last run on their download."""
    groups = defaultdict(list)
    for work in works:
        download = saved.downloads.get(work.download)
        if work.basis and download and work.lab in download.of_labs:
            groups[work.lab, download.options_used(work.lab).rubric].append(work)
    found = set()
    for (_, rubric), group in groups.items():
        found.update(with_other_points(group, rubric))
    return found


def with_other_points(works: list[Work], rubric: SavedFile | None) -> list[Work]:
    """Return those submissions of one lab whose checks, points or caps are not a rubric's."""
    samples = {scoring(work.tests): work for work in works}
    others = {key for key, work in samples.items() if _differs(work.lab, work.tests, rubric)}
    return [work for work in works if scoring(work.tests) in others]


def hidden_checks(tests: list[Test]) -> frozenset[str]:
    return frozenset(test.test for test in tests if test.visibility != "visible")


def _differs(lab: LabId, recorded: list[Test], rubric: SavedFile | None) -> bool:
    if rubric and not rubric.copy.exists():
        return False  # Nothing is left to compare it with.
    if rubric:
        try:
            stated = rubrics.as_stated_in(rubric.copy, recorded, lab)
        except (Unusable, ValueError):
            return True
    else:
        stated = rubrics.built_in(lab)
    # The built-in rubric has no rows of a teacher's lab that this run has not loaded.
    return bool(stated) and not have_same_rows(recorded, stated)
