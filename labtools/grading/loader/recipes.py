"""How a lab that is more than Python scripts gets from its files to running programs.

The grader finds a Python script under many names. Any other command names its files itself, so a
submission must have them where the teacher's solution has them.
"""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from labtools.datatypes.files import Unusable, is_litter, work_files
from labtools.grading.loader import languages
from labtools.harness import commands

__all__ = ["LISTING", "Recipe", "read"]

LISTING = "starter-files.txt"  # stands for solution/ in a kit and on a worker: only its names
_LEFT_OVER = re.compile(r".*(~|#|\.(bak|orig|rej|log|d|i|ii))|.*_pb2.*\.pyi?")  # by editors, tools
_FILE = re.compile(r"[^-].*\.[a-z]+|[^-/].*/.*")  # a word such as server.js or ./server
_TOOL = re.compile(r"\w[\w+.-]*|/\S+")


@dataclass(frozen=True)
class Recipe:
    """The files and commands of a lab. All paths are relative to its folder.

    Args:
        files: the text files of its solution, of which a starter is made.
        launchers: by role, the words of the command line before the program's arguments.
        sources: by role, the file by which the program is found in a submission.
    """

    files: tuple[str, ...]
    launchers: dict[str, list[str]]
    sources: dict[str, str]
    build: str

    @property
    def suffixes(self) -> set[str]:
        """The endings of its source files."""
        code = {Path(name).suffix for name in self.files} & languages.OPEN_GAP.keys()
        return (code | {Path(name).suffix for name in self.sources.values()}) - {""}

    def first_words(self, overrides: Iterable[Sequence[str]] = ()) -> list[str]:
        """Return what its build, its programs and these command lines start."""
        steps = [step.split() for step in re.split(r"&&|[;\n]", self.build)]
        lines = [*steps, *self.launchers.values(), *overrides]
        return list(dict.fromkeys(words[0] for words in lines if words))

    def tools(self, overrides: Iterable[Sequence[str]] = ()) -> list[str]:
        """Return those of the first words that the machine must have, such as cc or node."""
        words = self.first_words(overrides)
        return [word for word in words if _TOOL.fullmatch(word) and not word.endswith(".py")]


def read(folder: Path, programs: Mapping[str, str], build: str, given: Collection[str]) -> Recipe:
    """Return the recipe of a teacher's lab; raise Unusable if it has no solution."""
    files = _files(folder)
    own = [name for name in files if name not in given]
    if not own:
        raise Unusable(f"{folder / 'solution'} has no source file")
    # Prefer a source such as server.c to a header, and among sources one that the build names.
    named = set(build.split())
    own.sort(key=lambda name: (not _is_program(name), name not in named))
    launchers = {}
    sources = {}
    for role, line in programs.items():
        launchers[role], source = _split(commands.words_of(line), [*own, *given])
        last = launchers[role][-1]
        is_misnamed = last.endswith(".py") or (not build and _FILE.fullmatch(last))
        if source:
            sources[role] = source
        elif is_misnamed:
            sources[role] = PurePosixPath(last).as_posix()
        else:
            sources[role] = own[0]
    if all(source in given for source in sources.values()):  # Students write only a library.
        first_role = next(iter(sources))
        sources[first_role] = own[0]
    return Recipe(files, launchers, sources, build)


def _files(folder: Path) -> tuple[str, ...]:
    solution = folder / "solution"
    if not solution.is_dir() and (folder / LISTING).is_file():
        return tuple((folder / LISTING).read_text("utf-8").splitlines())
    names = (path.relative_to(solution) for path in work_files(solution) if languages.is_text(path))
    return tuple(
        name.as_posix()
        for name in names
        if not any(map(is_litter, name.parts)) and not _LEFT_OVER.fullmatch(name.name)
    )


def _is_program(name: str) -> bool:
    suffix = Path(name).suffix
    return suffix in languages.OPEN_GAP and not suffix.startswith(".h")


def _split(words: list[str], files: list[str]) -> tuple[list[str], str]:
    """Return the words that start a program, and its source file if one of them names it."""
    if words[0].endswith(".py") or not _TOOL.fullmatch(words[0]):
        return words[:1], _source(words[0], files)
    for count, word in enumerate(words[1:], 2):
        if source := _source(word, files):
            return words[:count], source
    # The arguments begin after the first name of a file, or else at the first placeholder.
    launcher = []
    for i, word in enumerate(words):
        if i > 0 and commands.BLANK.search(word):
            break
        launcher.append(word)
        if _FILE.fullmatch(word):
            break
    return launcher, ""


def _source(word: str, files: list[str]) -> str:
    """Return the file that a word names, or that it is made of, as ./server is of server.c."""
    path = PurePosixPath(word)
    if path.as_posix() in files:
        return path.as_posix()
    if path.suffix == ".py" or commands.BLANK.fullmatch(word):
        return next((name for name in files if Path(name).stem == word), "")
    stems = {path.stem.lower(), path.suffix[1:].lower()}  # The second is for Java's pkg.Server.
    return next((name for name in files if Path(name).stem.lower() in stems), "")
