"""Tell whether OUT has had a run that its journal lacks, as when teachers share OUT without it.

The journal has whole files, so taking back an earlier step would discard parts of that run.
"""

import json
from pathlib import Path

from labtools.semester.storage import saved_settings, seals
from labtools.semester.storage.journal import Step
from labtools.semester.storage.record import Semester


def has_run_after(semester: Semester, step: Step) -> bool:
    """Tell whether a run has changed OUT since the journal's last step."""
    if seal := semester.journal.seal_of(step):
        return seals.is_broken(seal, semester.out)
    # The step has no seal.
    return _has_other_marks(semester, step) or _has_other_download(semester, step)


def _has_other_marks(semester: Semester, step: Step) -> bool:
    """Tell whether a record that the step has not changed has a later mark."""
    changed = {name.stem for name in semester.journal.names("record/*.json", step)}
    others = (account for account in semester if account.name not in changed)
    return any(entry.date > step.date for account in others for entry in account.history)


def _has_other_download(semester: Semester, step: Step) -> bool:
    """Tell whether the settings have gained more than the one download that a step grades."""
    if not semester.journal.names(saved_settings.FILE, step):
        return False
    downloads = _downloads(semester.out / saved_settings.FILE)
    for path in semester.journal.version_before(step).files(saved_settings.FILE).values():
        downloads -= _downloads(path)
    return len(downloads) > 1


def _downloads(settings: Path) -> set[str]:
    try:
        return set(json.loads(settings.read_bytes())["downloads"])
    except OSError, ValueError, LookupError, TypeError:
        return set()
