"""The steps for OUT/settings.json. Format 10 is the first that has it."""

from labtools.grading.term.migrations import steps
from labtools.grading.term.migrations.steps import Steps, Stored


def upgrade(settings: Stored) -> None:
    steps.apply(STEPS, settings, settings["format"])


def _give_options_to_downloads(settings: Stored) -> None:
    """Give each download the options of its labs; saved_options.py corrects them by the record."""
    del settings["roster_lms"]
    last_roster = settings["roster"]
    for download in settings["downloads"].values():
        own = {name: download.pop(name) for name in ("map", "packages")}
        labs = [lab for lab in settings["of_labs"] if lab in (download["labs"] or [lab])]
        download["of_labs"] = {lab: settings["of_labs"][lab] | own for lab in labs}
        if path := download["roster"]:  # Only the last roster has a known copy.
            is_last = last_roster and last_roster["path"] == path
            download["roster"] = last_roster if is_last else {"path": path, "copy": path}
        download |= {"overrides": None, "dropped": [], "guesses": {}}


def _add_following(settings: Stored) -> None:
    """Let no download follow another; saved_options.py links them by the record."""
    settings["rubric_dates"] = {}
    for download in settings["downloads"].values():
        download |= {"follows": {}, "includes": []}


def _require_sandbox(settings: Stored) -> None:
    settings["no_sandbox"] = False


STEPS: Steps = {10: _give_options_to_downloads, 11: _add_following, 12: _require_sandbox}
