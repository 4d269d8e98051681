"""Give each mark a download with its options, as far as the record shows them.

Formats up to 9 saved only --column, and format 10 saved most options by lab. This also stands in
for a settings.json that is lost. Nothing tells which options were typed, so a download keeps all.
"""

import contextlib
import json
from collections import defaultdict
from collections.abc import Callable
from pathlib import Path

from labtools.catalog import LabId
from labtools.datatypes.editions import release_order
from labtools.datatypes.results import Test
from labtools.grading.submissions import Unusable, rubrics
from labtools.semester.inputs.class_lists import read_class_list
from labtools.semester.recorded_marks.upgrades import have_same_rows
from labtools.semester.storage import basis
from labtools.semester.storage.copies import ALL_COPIES
from labtools.semester.storage.record import FOLDER, Semester, Work
from labtools.semester.storage.saved_settings import (
    LAB_OPTIONS,
    Download,
    LabOptions,
    SavedFile,
    SavedSettings,
)

COLUMNS = Path(FOLDER, "columns")  # where formats up to 9 have --column
BuiltIn = Callable[[LabId], list[Test]]  # It returns a lab's checks in the built-in rubric.


def completed(stored: SavedSettings | None, semester: Semester, built_in: BuiltIn) -> SavedSettings:
    """Return the settings that were read, if any, with what their format lacks."""
    saved = stored or SavedSettings(columns=_columns(semester.out))
    if saved.format <= 13 and saved.class_list:
        saved.class_list = _last_class_list(saved)
    graded = [work for lab in semester.labs for work in semester.last_graded(lab)]
    unsaved = defaultdict(list)
    for work in sorted(graded, key=lambda work: work.receipt.date):
        options = saved.downloads.get(work.download, Download()).options.get(work.lab)
        if not options or "rubric" in options.lost:  # A later run may have brought a copy of it.
            work.download = work.download or _key_of_place(work, saved)
            unsaved[work.download, work.lab].append(work)
    downloads: dict[str, Download] = {}
    for (key, lab), works in unsaved.items():
        place = works[0].receipt.place
        download = saved.downloads.get(key) or Download(Path(place) if place else None)
        download = downloads.setdefault(key, download)
        options = download.options.setdefault(lab, LabOptions(typed=list(LAB_OPTIONS)))
        _enter_rubric(options, works, saved, semester.out, built_in)
        _enter_others(options, works)
    saved.downloads = downloads | saved.downloads  # These are the earlier ones.
    for work in (work for account in semester for work in reversed(account.works)):
        if options := saved.downloads.get(work.download, Download()).options.get(work.lab):
            options.points = options.points or work.result.most  # Format 14 lacks them.
    return saved


def had_class_list(semester: Semester) -> bool:
    """Tell whether a student outside of an LMS has something that no download tells."""
    for account in (account for account in semester if not account.lms):
        has_login = any(alias.startswith("@") for alias in account.aliases)
        if has_login or account.student.id or account.student.email or not account.works:
            return True
    return False


def _last_class_list(saved: SavedSettings) -> SavedFile | None:
    """Up to format 13, the last roster may be that of an LMS."""
    rosters = [saved.class_list, *(one.roster for one in reversed(saved.downloads.values()))]
    for roster in filter(None, rosters):
        with contextlib.suppress(Unusable):  # The run that needs it says what is wrong.
            if read_class_list(roster.copy).lms:
                continue
        return roster
    return None


def _key_of_place(work: Work, saved: SavedSettings) -> str:
    """Return the download of format 10 from a submission's place, or else a key for that place."""
    place = Path(work.receipt.place)
    downloads = reversed(saved.downloads.items()) if saved.format == 10 else []
    paths = {key: one.path for key, one in downloads if one.path and work.lab in one.options}
    exact = [key for key, path in paths.items() if place.is_relative_to(path)]
    moved = [key for key, path in paths.items() if path.name == place.name]
    return next(iter(exact + moved), basis.hashed(work.receipt.place))


def _enter_rubric(
    options: LabOptions, works: list[Work], saved: SavedSettings, out: Path, built_in: BuiltIn
) -> None:
    """Find the rubric that has given most of these results of one lab."""
    if options.rubric and not options.rubric.copy.exists():
        return
    lab = works[0].lab
    hashes = [work.basis.get(basis.RUBRIC) for work in works]
    tests = works[hashes.index(max(hashes, key=hashes.count))].tests
    files = [options.rubric, *saved.rubrics]
    files += [SavedFile(copy, copy) for copy in sorted(out.resolve().glob(ALL_COPIES))]
    fitting = (file for file in files if file and rubrics.is_source_of(tests, file.copy, lab))
    found = next(fitting, None)
    options.rubric = found and SavedFile(found.path, found.copy)
    is_known = found or saved.format == 10 or _is_same_rubric(tests, built_in(lab))
    options.lost = [] if is_known else ["rubric"]


def _enter_others(options: LabOptions, works: list[Work]) -> None:
    if any(work.result.seed not in (None, options.seed) for work in works):
        options.seed = _given_seed(works)
    # A teacher's own lab may state its edition itself.
    if isinstance(works[0].lab, int) and any(work.basis.get(basis.TASK) for work in works):
        editions = {basis.task_edition_of(work.basis) for work in works}
        editions -= {test.task_edition for work in works for test in work.tests}
        options.task_edition = max(editions, key=release_order, default="")
    if not options.map and any("(by the map)" in work.result.found for work in works):
        options.lost.append("map")


def _given_seed(works: list[Work]) -> int | None:
    """Return the seed of --seed, if all these had it. Else other programs get other seeds."""
    works = [work for work in works if work.sources and work.result.seed is not None]
    seeds = {work.result.seed for work in works}
    # `found` names the programs, of which the default seed is a hash.
    programs = set()
    for work in works:
        texts = [text for name, text in work.sources.items() if name in work.result.found]
        programs.add(frozenset(text.replace("\r", "") for text in texts))
    return seeds.pop() if len(seeds) == 1 and len(programs) > 1 else None


def _is_same_rubric(recorded: list[Test], today: list[Test]) -> bool:
    def own_cells(tests: list[Test]) -> set[tuple[str, str, str]]:
        return {(test.test, test.visibility, test.task_edition) for test in tests}

    return have_same_rows(recorded, today) and own_cells(recorded) == own_cells(today)


def _columns(out: Path) -> dict[LabId, str]:
    path = out / COLUMNS
    if not path.exists():
        return {}
    try:
        return {lab: str(title) for lab, title in json.loads(path.read_bytes())}
    except ValueError, TypeError:
        raise Unusable(f"{path} is damaged: delete it, and give --column again") from None
