"""The steps for OUT/settings.json. Format 10 is the first that has it."""

from collections.abc import Callable
from pathlib import PurePosixPath

from labtools.grading.submissions.tables import parse_lab
from labtools.semester.storage.formats import steps
from labtools.semester.storage.formats.steps import Steps, Stored


def upgrade(settings: Stored) -> None:
    steps.apply(STEPS, settings, settings["format"])


def mask_reasons(settings: Stored, masked: Callable[[str], str]) -> None:
    """Edit the reasons of formats 11 to 13, which may name a student who has been removed."""
    for download in settings["downloads"].values():
        for option, reason in download.get("guesses", {}).items():
            download["guesses"][option] = masked(reason)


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
        download |= {"overrides": None, "dropped": []}


def _add_following(settings: Stored) -> None:
    """Nothing tells which options were typed, so no download follows another."""
    settings["rubric_dates"] = {}
    for download in settings["downloads"].values():
        download |= {"follows": {}, "includes": []}


def _note_typed_options(settings: Stored) -> None:
    """A download keeps the options in which it has followed no other."""
    old = settings["downloads"]
    rubrics = [settings.pop("of_new_labs")["rubric"], settings.pop("rubric_of_last_new_lab")]
    rubrics += [options["rubric"] for options in settings.pop("of_labs").values()]
    settings["downloads"] = {}
    for key, download in old.items():
        dropped = download["dropped"]
        new = {name: download[name] for name in ("path", "labs", "roster", "overrides")}
        if "roster" in dropped:
            new["roster"] = None
        new["options"] = {}
        for lab, options in download["of_labs"].items():
            used = {name: value for name, value in options.items() if name not in dropped}
            typed = [name for name in used if _is_typed(old, download, lab, name)]
            new["options"][lab] = used | {"typed": typed}
            rubrics.append(options["rubric"])
        settings["downloads"][key] = new
        for earlier in settings["downloads"].keys() & download["includes"]:
            if old[earlier]["of_labs"].keys() == download["of_labs"].keys():
                settings["downloads"][earlier]["labs"] = download["labs"]
    dates = settings.pop("rubric_dates")
    versions = {(rubric["path"], rubric["copy"]) for rubric in rubrics if rubric}
    settings["rubrics"] = [
        {"path": path, "copy": copy, "date": dates.get(PurePosixPath(copy).parent.name)}
        for path, copy in sorted(versions)
    ]
    settings["class_list"] = settings.pop("roster")
    del settings["needs_labs"]


def _is_typed(downloads: Stored, download: Stored, lab: str, name: str) -> bool:
    """A download that had grown was saved anew, and followed its own earlier version."""
    for _ in downloads:  # An edit by hand may have made a cycle.
        key = download["follows"].get(lab, {}).get(name)
        if not key:
            return True
        if key not in download["includes"] and downloads[key]["path"] != download["path"]:
            break
        download = downloads[key]
    return False


def _number_labs(settings: Stored) -> None:
    """Name labs as the record does, and leave out each date that is not known."""
    settings["columns"] = _by_number(settings.get("columns", {}))
    for download in settings.get("downloads", {}).values():
        download["labs"] = list(map(parse_lab, download.get("labs", [])))
        download["options"] = _by_number(download.get("options", {}))
    for rubric in settings.get("rubrics", []):
        if not rubric.get("date"):
            rubric.pop("date", None)


def _by_number(by_label: Stored) -> Stored:
    return {str(parse_lab(label)): value for label, value in by_label.items()}


def _list_overrides(settings: Stored) -> None:
    """Keep only the file that each run has read. The record names the others."""
    for download in settings.get("downloads", {}).values():
        download.pop("overrides", None)
    last = settings.get("overrides")
    settings["overrides"] = [last["path"]] if last else []


STEPS: Steps = {
    10: _give_options_to_downloads,
    11: _add_following,
    13: _note_typed_options,
    14: _number_labs,
    15: _list_overrides,
}
