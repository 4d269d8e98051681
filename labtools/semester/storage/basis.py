"""What the result of a lab depends on. `labs grade` grades a submission again if that changes."""

import functools
import hashlib
import sys

from labtools import __version__
from labtools.catalog import PACKAGE, LabId
from labtools.datatypes.files import work_files
from labtools.datatypes.results import Test
from labtools.datatypes.simulations import RUNS
from labtools.grading.engine.options import Options
from labtools.grading.loader import known
from labtools.grading.submissions import digest

NEW_WORK = "new work"
RUBRIC = "rubric"
GRADER = "grader"
OVERRIDE = "override"
TASK = "task edition"
Basis = dict[str, str]  # a hash for each of these causes, by which a mark can change
KEPT = "kept"  # a further key, while an earlier grader's mark counts: see upgrades.py
SCORING = "scoring"  # a further key, for the part of the rubric that is not wording
_CHECKING = (  # the code that decides whether a check passes
    *("checks/**/*.py", "harness/*.py", "records/*.py", "rules/**/*.py"),
    *("common/used_code.py", "raft_cluster.py"),
)


@functools.cache
def edition() -> str:
    """Return the release with a hash of its checks, which a course may have edited."""
    sources = sorted(path for pattern in _CHECKING for path in PACKAGE.glob(pattern))
    text = "".join(path.read_text(encoding="utf-8") for path in sources)
    return f"{__version__}-{hashlib.sha256(text.encode()).hexdigest()[:8]}"


def basis(lab: LabId, options: Options, packages: list[str]) -> Basis:
    """Return what the result of a lab depends on, beside the submission."""
    python = sys.version_info[:2]  # a program may work on one Python and not on the next
    choices = _choices(lab, options)
    settings = hashed(_own_checks(lab), python, options.seed, sorted(packages))
    task = options.task(lab)
    return {
        RUBRIC: hashed(options.tests(lab)),
        SCORING: scoring(options.tests(lab)),
        TASK: f"{task.edition}/{hashed(task.lacking)}" if task.later_rules else "",
        GRADER: f"{edition()}/{settings}",
        OVERRIDE: hashed(choices) if any(choices) else "",
    }


def of_search(lab: LabId, options: Options, packages: list[str]) -> str:
    """Return a hash of what the simulation of a lab depends on, beside the submission."""
    tools = __version__, sys.version_info[:2], sorted(packages)
    return hashed(tools, RUNS, _choices(lab, options), sorted(options.ignored.get(lab, [])))


def _choices(lab: LabId, options: Options) -> tuple[object, object]:
    """Return the folder and the command lines that the teacher has named for a lab, if any."""
    return options.mapped.get(lab), options.commands.get(lab) or None


def scoring(tests: list[Test]) -> str:
    """Return a hash of what a rubric's rows are worth, in whatever words and order."""
    return hashed(sorted((test.test, float(test.points), test.cap, test.part) for test in tests))


def checks(lab: LabId, options: Options) -> str:
    """Return a hash that two marks of a lab share if the same rules were checked for them."""
    return hashed(edition(), _own_checks(lab), options.task(lab).lacking)


def task_edition_of(recorded: Basis) -> str:
    return recorded.get(TASK, "").partition("/")[0]


def waives_same_rules(one: Basis, other: Basis) -> bool:
    """Tell whether two tasks lack the same rules, whichever edition each of them states."""
    _, _, lacking = one.get(TASK, "").partition("/")
    _, _, other_lacking = other.get(TASK, "").partition("/")
    return lacking == other_lacking


def edition_of(recorded: Basis) -> str:
    """Return the edition that a basis names. Releases up to 1.4.0 did not store it."""
    return recorded.get(GRADER, "").rpartition("/")[0]


def is_of_another_grader(recorded: Basis) -> bool:
    """Tell whether a result comes from other checks than this release has."""
    return KEPT in recorded or edition_of(recorded) != edition()


def _own_checks(lab: LabId) -> list[tuple[str, str]]:
    """Return the digests of a teacher's lab, without the files that no check reads."""
    folder = known.get(lab).folder
    if not folder:
        return []
    digests = []
    for path in work_files(folder, libraries=True):
        name = path.relative_to(folder).as_posix()
        if not name.startswith("solution/") and path.suffix != ".md" and "_pb2" not in path.name:
            digests.append((name, digest(path)))
    return digests


def hashed(*values: object) -> str:
    return hashlib.sha256(ascii(values).encode()).hexdigest()[:16]
