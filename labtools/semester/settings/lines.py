"""Put settings into words: for a run's first lines, for the top of index.html, and for --undo."""

from collections.abc import Iterator
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.common.words import counted, local_time
from labtools.semester.settings.request import REMEMBERED
from labtools.semester.settings.resolver import Resolver, Settings
from labtools.semester.storage.copies import as_typed
from labtools.semester.storage.record import Semester
from labtools.semester.storage.saved_settings import LabOptions, SavedFile, SavedSettings, from_out

_GONE = "the saved copy of {}, which is gone"
_NO_SANDBOX = "programs run even where no sandbox works"


def of_run(resolver: Resolver, settings: Settings, due: list[LabId]) -> Iterator[str]:
    """Yield a line for each option that is in force, with where it comes from."""

    def line(name: str, text: str) -> str:
        return f"{REMEMBERED[name]}: {text}{'' if name in settings.given else ' (as before)'}"

    labs = ", ".join(map(label, resolver.download.labs))
    yield line("labs", labs) if labs else "labs: those of 1 to 6 that it has"
    for lab in due:
        yield from _of_lab(resolver, settings, lab)
    if roster := resolver.download.roster:
        yield line("roster", _file(roster, resolver.tables.opened[roster]))
    else:
        yield "roster: none"
    if settings.class_list and (columns := settings.class_list.named):
        yield line("column", ", ".join(f"{label(lab)}={columns[lab]}" for lab in columns))
    if files := resolver.saved.overrides:
        yield line("overrides", ", ".join(str(as_typed(path)) for path in files))
    if settings.no_sandbox:
        yield line("no_sandbox", _NO_SANDBOX)


def _of_lab(resolver: Resolver, settings: Settings, lab: LabId) -> Iterator[str]:
    choice = resolver.choices[lab]
    options = choice.options

    def line(name: str, text: str) -> str:
        origin = "as given" if name in settings.given else choice.origin_of(name)
        return f"{REMEMBERED[name]} of lab {label(lab)}: {text}{origin and f' ({origin})'}"

    used = resolver.rubrics.by_lab[lab].path
    rubric = line("rubric", _file(options.rubric, used) if options.rubric else "built-in")
    again = resolver.rubrics.hidden_again[lab]
    count = sum(test.visibility != "visible" for test in settings.options.tests(lab)) - again
    yield f"{rubric}; it hides {counted(count, 'check') if count else 'no check'}"
    if again:
        yield f"hidden in lab {label(lab)} until you give --rubric: {counted(again, 'more check')}"
    if options.map:
        yield line("map", _file(options.map, settings.maps[lab]))
    for name, text in _plain_values(options).items():
        yield line(name, text or "yes")


def _file(file: SavedFile, used: Path) -> str:
    if file.path in (used.resolve(), file.copy):
        return str(used)
    if file.path.exists():
        return f"{as_typed(file.path)} without your later edits"
    return _GONE.format(as_typed(file.path))


def _plain_values(options: LabOptions) -> dict[str, str]:
    """Return the options that name no file, unless they have their default."""
    values = {
        "seed": None if options.seed is None else str(options.seed),
        "packages": " ".join(options.packages) or None,
        "task_edition": options.task_edition or None,
        "simulate": "" if options.simulate else None,
    }
    return {name: text for name, text in values.items() if text is not None}


def of_semester(saved: SavedSettings, semester: Semester) -> Iterator[str]:
    """Yield the options of each download from which marks come, and those of all downloads."""
    in_use = {
        (work.lab, work.download) for account in semester for work in account.current.values()
    }
    for lab in semester.labs:
        for key, download in saved.downloads.items():
            if (lab, key) in in_use and lab in download.options:
                where = f" in {from_out(download.path, semester.out)}" if download.path else ""
                flags = _as_flags(download.options[lab], saved, semester.out)
                yield f"Lab {label(lab)}{where}: {flags}"
    class_list = from_out(saved.class_list.path, semester.out) if saved.class_list else "none"
    yield f"Class list: {class_list}"
    for lab, title in saved.columns.items():
        yield f"Column of lab {label(lab)}: {title}"
    for path in saved.overrides:
        yield f"Overrides: {from_out(path, semester.out)}"
    if saved.no_sandbox:
        yield f"--no-sandbox: {_NO_SANDBOX}"


def _as_flags(options: LabOptions, saved: SavedSettings, out: Path) -> str:
    rubric = "a rubric that was not saved" if "rubric" in options.lost else "the built-in rubric"
    if options.rubric:
        date = next((one.date for one in saved.rubrics if one == options.rubric), None)
        version = f" (as saved on {local_time(date)})" if date else ""
        rubric = f"--rubric {from_out(options.rubric.path, out)}{version}"
    parts = [rubric]
    if options.map:
        parts.append(f"--map {from_out(options.map.path, out)}")
    for name, text in _plain_values(options).items():
        parts.append(f"--{REMEMBERED[name]} {text}".rstrip())
    return ", ".join(parts)
