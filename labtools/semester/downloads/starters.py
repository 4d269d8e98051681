"""Tell a starter from a student's own programs. The starter may be of any release."""

from pathlib import Path, PurePosixPath

from labtools.grading.loader import gaps, known, languages
from labtools.grading.submissions import Found, Unusable, tables
from labtools.semester.downloads.sources import source_files

_GAPS_OF_THE_LOG = 4  # in lab 6b's server.py since 1.2.0: those of milestone 2 that raise


def is_starter(found: Found, sources: dict[str, str]) -> bool:
    """Tell whether a folder has a starter in place of a lab's programs.

    It may be the starter of a later lab that builds on this one, and is therefore found as both.
    """
    programs = [sources.get(name, "") for name in found.scripts.values()]
    if any(map(languages.is_untouched, programs)) or any(map(_is_starter_of_6b, programs)):
        return True
    return any(_is_teachers_starter(lab, found, sources) for lab in known.every())


def has_only_copied_lab_6(sources: dict[str, str]) -> bool:
    """Tell whether a starter of lab 6b has the student's elections, which earn some points."""
    texts = sources.values()
    return any(map(_is_starter_of_6b, texts)) and not any(map(languages.is_untouched, texts))


def _is_starter_of_6b(program: str) -> bool:
    # Milestone 1 of this lab is a copy of lab 6, so the new work begins with milestone 2.
    gap = languages.OPEN_GAP[".py"].format(2)
    return "election.Server" in program and program.count(gap) >= _GAPS_OF_THE_LOG


def _is_teachers_starter(lab: known.KnownLab, found: Found, sources: dict[str, str]) -> bool:
    """Tell whether the programs, and all files with gaps, are as a teacher has handed them out.

    A teacher's gaps may be in any file and need not raise, so only a comparison tells.
    """
    if not lab.folder or not found.scripts:
        return False
    starter = _starter_in(lab.folder / "solution", lab)
    with_gaps = {name for name in starter if "TODO milestone" in starter[name]}
    # The lab's folder may be the one above the programs, if they need files from there.
    home = PurePosixPath("" if lab.recipe else min(found.scripts.values())).parent
    wanted = {(home / name).as_posix(): text for name, text in starter.items()}
    names = {(home / name).as_posix() for name in with_gaps}.union(found.scripts.values())
    # Comparing words ignores line endings, and the blanks that an editor removes.
    return bool(with_gaps) and all(
        name in wanted and name in sources and sources[name].split() == wanted[name].split()
        for name in names
    )


def _starter_in(solution: Path, lab: known.KnownLab) -> dict[str, str]:
    """Return the sources of a teacher's starter by name; none if it cannot be made."""
    starter = {}
    try:
        for path in source_files(solution, lab.suffixes):
            name = path.relative_to(solution).as_posix()
            starter[name] = gaps.solved(tables.read_text(path), 0, name)
        for name, path in lab.given.items():
            if path.suffix in lab.suffixes:
                starter[name] = tables.read_text(path)
    except ValueError, Unusable:  # `labs new` refuses such a lab, so students have no starter.
        return {}
    return starter
