"""Build the commands that give all marks of a lab one rubric: that of its largest download."""

from collections import Counter
from collections.abc import Container

from labtools.catalog import LabId
from labtools.common.words import typed
from labtools.grading.commands import cli, regrading
from labtools.grading.commands.request import as_typed
from labtools.grading.commands.settings import Settings
from labtools.grading.submissions import rubrics
from labtools.grading.term import inheritance
from labtools.grading.term.record import Run, Work
from labtools.grading.term.rubric_versions import hidden_checks, with_other_points
from labtools.grading.term.saved_settings import Download, SavedFile, SavedSettings


def advice(settings: Settings, saved: SavedSettings, run: Run, works: list[Work]) -> str:
    """Return a sentence, and then a line for each command. All `works` belong to one lab."""
    lab = works[0].lab
    leader = _largest_download(saved, works)
    if not leader:
        places = (_place(saved, work) for work in works)
        option = "--rubric", "FILE"
        commands = (_command(settings, run, lab, place, None, option) for place in places)
        return "\n    ".join(["To grade them all by one rubric, run:", *dict.fromkeys(commands)])
    rubric = inheritance.next_options(saved, leader, lab).rubric
    to_hide = _hidden_in(rubric, lab)
    with_other_rubric = set(with_other_points(works, rubric))
    with_other_rubric |= {work for work in works if hidden_checks(work.tests) != to_hide}
    behind = [work for work in works if work in with_other_rubric] or works
    # Only a rubric on the command line shows a check that a report hides.
    revealing = {work.download for work in behind if hidden_checks(work.tests) - to_hide}
    lines = [
        _command(
            settings,
            run,
            lab,
            _place(saved, work),
            saved.downloads.get(work.download),
            _rubric_option(saved, work, rubric, revealing),
        )
        for work in behind
    ]
    name = as_typed(rubric.path) if rubric else "the built-in rubric"
    effect = ", which shows checks that some reports hide" if revealing else ""
    text = f"To grade them all by {name}, as for {as_typed(leader.path)}{effect}, run:"
    return "\n    ".join([text, *dict.fromkeys(lines)])


def _largest_download(saved: SavedSettings, works: list[Work]) -> Download | None:
    """Return the download with most of these marks, unless its rubric is unknown or in doubt."""
    sizes = Counter(work.download for work in works)
    known = [digest for digest, one in saved.downloads.items() if "rubric" not in one.dropped]
    largest = max(known, key=sizes.__getitem__, default=None)
    in_doubt = sum(size for digest, size in sizes.items() if digest not in known)
    return saved.downloads[largest] if largest and sizes[largest] >= in_doubt else None


def _hidden_in(rubric: SavedFile | None, lab: LabId) -> set[str]:
    return set(rubrics.hidden_in(rubric.copy, lab)) if rubric and rubric.copy.exists() else set()


def _place(saved: SavedSettings, work: Work) -> str:
    """Return the path of a submission's download, unless other files have taken its place."""
    download = saved.downloads.get(work.download)
    if not download:
        return regrading.download_of(work, searched=None)
    *_, latest = (other for other in saved.downloads.values() if other.path == download.path)
    is_there = download.path.exists() and (latest is download or work.download in latest.includes)
    return str(as_typed(download.path)) if is_there else regrading.UNKNOWN_DOWNLOAD


def _rubric_option(
    saved: SavedSettings, work: Work, rubric: SavedFile | None, revealing: Container[str]
) -> tuple[object, ...]:
    """Return how to name a rubric. A download that gets it anyway is to go on following."""
    is_edited = rubric and not rubrics.have_same_rows(work.lab, rubric.copy, rubric.path)
    download = saved.downloads.get(work.download)
    follows = download and inheritance.next_options(saved, download, work.lab).rubric == rubric
    if download and follows and not (download.dropped or is_edited or work.download in revealing):
        return ()
    if not rubric:
        return "--reset", "rubric"
    return "--rubric", as_typed(rubric.copy if is_edited else rubric.path)


def _command(
    settings: Settings,
    run: Run,
    lab: LabId,
    place: str,
    download: Download | None,
    rubric_option: tuple[object, ...],
) -> str:
    words: list[object] = ["grade", place, settings.out]
    # A teacher who has never needed --labs would need it from then on.
    if not download or download.labs or download.dropped or list(download.of_labs) != [lab]:
        words += ["--labs", cli.as_argument(lab)]
    return typed([*words, *rubric_option, *regrading.unsaved_options(settings, run, lab)])
