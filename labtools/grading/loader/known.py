"""The labs that this run knows: each package in checks/, and the folders that a teacher has named.

A teacher's folder has TASK.md, checks.py and solution/, and may have given/, data/ and
requirements.txt.
"""

import argparse
import functools
import graphlib
import importlib
import importlib.util
import os
import pkgutil
import re
import sys
import threading
import traceback
import zlib
from dataclasses import dataclass
from importlib import resources
from pathlib import Path
from types import ModuleType

from labtools import catalog, checks
from labtools.catalog import LabId
from labtools.checks import signs
from labtools.datatypes.files import Unusable, is_library, verbatim, work_files
from labtools.datatypes.results import Test
from labtools.grading.loader import recipes, variations
from labtools.harness import commands
from labtools.harness.lab import CAP, Check, Lab, Signs

HELP = "1 to 6, 6b, 6c, or the folder of a new lab that a teacher has written"
BUNDLED = "grading/bundled"  # in a kit's copy of the package: the teacher's labs, by name
_OUR_PACKAGES = "google", "google.protobuf", "grpc", "psutil", "zmq"
_loaded: dict[LabId, KnownLab] = {}
_lock = threading.RLock()


@dataclass(frozen=True)
class KnownLab:
    """A lab with its checks, those of earlier milestones first."""

    id: LabId
    lab: Lab
    checks: dict[str, Check]
    folder: Path | None = None  # of a teacher's lab
    modules: tuple[Path, ...] = ()  # that its checks have imported

    @functools.cached_property
    def given_with_libraries(self) -> dict[str, Path]:
        """The files that students get, and that replace their copies, by relative name."""
        if not self.folder:
            return {}
        top = self.folder / "given"
        return {path.relative_to(top).as_posix(): path for path in work_files(top, libraries=True)}

    @functools.cached_property
    def given(self) -> dict[str, Path]:
        """The given files that the teacher has written, without installed packages."""
        files = self.given_with_libraries
        return {name: path for name, path in files.items() if not is_library(name)}

    @functools.cached_property
    def recipe(self) -> recipes.Recipe | None:
        """How its programs are made and started; None if they are only Python scripts."""
        if self.lab.is_python or not self.folder:
            return None
        return recipes.read(self.folder, self.lab.programs, self.lab.build, self.given)

    @property
    def suffixes(self) -> set[str]:
        """The endings of its source files."""
        return self.recipe.suffixes if self.recipe else {".py"}

    @functools.cached_property
    def scripts(self) -> dict[str, str]:
        """The file that the task names for each role."""
        if self.recipe:
            return self.recipe.sources
        return {role: commands.words_of(line)[0] for role, line in self.lab.programs.items()}

    @functools.cached_property
    def signs(self) -> Signs:
        """How to recognise it in a submission, which need not have the programs that are given."""
        given = self.given
        roles: dict[str, tuple[str, ...]] = {}
        for role, script in self.scripts.items():
            if script not in given:
                roles[role] = (Path(script).stem.lower(), role)
        return self.lab.signs or Signs(roles, re.escape(self.lab.name), ())

    @functools.cached_property
    def packages(self) -> list[str]:
        """The packages that its programs may use beside the usual ones."""
        if not self.folder:
            return []
        path = self.folder / "requirements.txt"
        if not path.is_file():
            return []
        lines = path.read_text("utf-8-sig").splitlines()
        without_comments = (re.sub(r"(^|\s)#.*", "", line).strip() for line in lines)
        return [package for package in without_comments if package]

    def bundle(self) -> dict[str, str]:
        """Return the files that another machine needs for a teacher's checks, but no solution."""
        top = self.folder
        if not top:
            return {}
        leaked = [path for path in self.modules if path.is_relative_to(top / "solution")]
        if leaked:
            raise Unusable(f"the checks import {leaked[0]}, but no kit may have the solution")
        paths = [*self.modules, *self.given_with_libraries.values()]
        paths += work_files(top / "data", libraries=True)
        paths += filter(Path.is_file, [top / "requirements.txt", top / "TASK.md"])
        files = {path.relative_to(top).as_posix(): verbatim(path) for path in paths}
        if self.recipe:
            files[recipes.LISTING] = "\n".join(self.recipe.files)
        return files

    def rubric(self) -> list[Test]:
        """Return the default rubric."""
        return [
            Test(
                self.id,
                check.test,
                check.points,
                check.name,
                check.sentence,
                requirement=check.requirement,
                milestone=check.milestone,
                outcome=check.outcome,
                cap=CAP if check.outcome else None,
            )
            for check in self.checks.values()
        ]


def get(lab: LabId) -> KnownLab:
    """Return one of our labs, or one that `load` has read; raise Unusable for any other."""
    with _lock:
        if lab not in _loaded and lab in _ours():
            package = importlib.import_module(_ours()[lab])
            for module in pkgutil.iter_modules(package.__path__, f"{package.__name__}."):
                importlib.import_module(module.name)
            _loaded[lab] = _collect_lab(package)
        if lab not in _loaded and lab in _bundled():
            load(_bundled()[lab])
        if lab not in _loaded:
            raise Unusable(f"there is no lab {catalog.label(lab)}: name its folder in --labs")
        return _loaded[lab]


def ids() -> list[LabId]:
    """Return the ids of our labs, and then those of the teacher's."""
    return sorted({*_ours(), *_bundled(), *_loaded}, key=catalog.order)


def every() -> list[KnownLab]:
    """Return our labs, and then the teacher's."""
    return [get(lab) for lab in ids()]


def of_teacher(lab: LabId) -> KnownLab | None:
    """Return a teacher's lab, as `get` does. For one of ours, import nothing and return None."""
    return None if lab in _ours() else get(lab)


def signs_of(lab: LabId) -> Signs:
    """Return how to recognise a lab in a submission; raise Unusable if there is no such lab."""
    teachers_lab = of_teacher(lab)
    return teachers_lab.signs if teachers_lab else signs.BY_LAB[lab]


def about(lab: LabId) -> str:
    """Return how one of our labs is checked, as a further paragraph; "" for a teacher's lab."""
    if lab not in _ours():
        return ""
    # It is no docstring, because any edit of the checks' source makes `labs grade` check anew.
    return "\n" + (resources.files(_ours()[lab]) / "about.txt").read_text("utf-8")


def is_source(path: Path) -> bool:
    """Tell whether a file is in the language of some lab."""
    return any(path.suffix in lab.suffixes for lab in every())


def may_need_libraries() -> bool:
    """Tell whether some lab is more than Python, so that Node's packages are worth unpacking."""
    return any(lab.recipe for lab in every())


def load(folder: Path) -> KnownLab:
    """Read a teacher's lab; raise Unusable for a mistake in it."""
    folder = folder.resolve()
    with _lock:
        for lab in _loaded.values():
            if lab.folder == folder:
                return lab
        found = read(folder)
        _loaded[found.id] = found  # on a Dask worker, it replaces that of an earlier run
        return found


def read(folder: Path) -> KnownLab:
    """As `load`, but this run will not look for the lab in submissions."""
    if not (folder / "checks.py").is_file():
        raise Unusable(f"{folder} has no checks.py: `labs author new DIR` writes an example")
    try:
        found = _collect_lab(_import_folder(folder), folder)
        _ = found.recipe  # A mistake in it shows now, and not while a submission is read.
    except Exception as error:
        if isinstance(error, ModuleNotFoundError) and error.name in _OUR_PACKAGES:
            raise  # It is no mistake of the lab, and `labs` says how to install the package.
        raise Unusable(f"{folder / 'checks.py'}: {explain(error, folder)}") from error
    return found


def explain(error: Exception, folder: Path) -> str:
    """Return an error with those frames of its traceback that are in a lab's own files."""
    frames = traceback.extract_tb(error.__traceback__)
    own = [frame for frame in frames if Path(frame.filename).is_relative_to(folder)]
    if isinstance(error, Unusable) and not own:
        return str(error)
    lines = [*traceback.format_list(own), *traceback.format_exception_only(error)]
    if isinstance(error, AssertionError):
        lines.append("To fail a check, use require() or expect() instead of assert.")
    if isinstance(error, ModuleNotFoundError) and (folder / f"{error.name}.py").is_file():
        lines.append(f"Import a neighbour with a dot: from . import {error.name}")
    return f"Traceback (most recent call last):\n{''.join(lines).rstrip()}"


def parse_lab(text: str) -> LabId:
    """Return the lab with this label or in this folder; or raise ArgumentTypeError."""
    if text.strip("/\\") in _bundled():
        return text.strip("/\\")
    folder = Path(os.path.expanduser(text.strip()))
    try:
        lab = catalog.parse_lab(text)
        # Teachers could name a folder 6c before we had such a lab, so their folder comes first.
        if lab != catalog.DURABILITY or not (folder / "checks.py").is_file():
            return lab
    except argparse.ArgumentTypeError as error:
        if not folder.is_dir() or not text.strip():
            raise argparse.ArgumentTypeError(f"{error}; nor is that a lab's folder") from None
    try:
        return load(folder).id
    except Unusable as error:
        raise argparse.ArgumentTypeError(str(error)) from None


def parse_labs(text: str) -> list[LabId]:
    """Return the labs of a list such as "1,6b,counter/", in order."""
    labs = {parse_lab(word) for word in text.split(",")}
    return sorted(labs, key=catalog.order)


@functools.cache
def _bundled() -> dict[LabId, Path]:
    return {
        path.parent.name: path.parent for path in catalog.PACKAGE.glob(f"{BUNDLED}/*/checks.py")
    }


@functools.cache
def _ours() -> dict[LabId, str]:
    """Return the name of the package with the checks of each of our labs."""
    packages: dict[LabId, str] = {}
    for module in pkgutil.iter_modules(checks.__path__):
        if module.ispkg:
            lab = catalog.parse_lab(module.name.removeprefix("lab"))
            packages[lab] = f"{checks.__name__}.{module.name}"
    return packages


def _import_folder(folder: Path) -> ModuleType:
    """Import a folder's checks.py as a package, so that it can import its neighbours with a dot."""
    # The name is the same in every process, since a gate's findings pass between them as a pickle.
    name = f"_lab_{zlib.crc32(bytes(folder)):x}"
    stale_names = [loaded for loaded in sys.modules if loaded.partition(".")[0] == name]
    for stale_name in stale_names:
        del sys.modules[stale_name]
    spec = importlib.util.spec_from_file_location(
        name, folder / "checks.py", submodule_search_locations=[str(folder)]
    )
    assert spec and spec.loader
    module = importlib.util.module_from_spec(spec)
    sys.modules[name] = module
    spec.loader.exec_module(module)
    return module


def _collect_lab(package: ModuleType, folder: Path | None = None) -> KnownLab:
    """Return the lab that a package declares, with the checks of all its modules."""
    labs = [value for value in vars(package).values() if isinstance(value, Lab)]
    if len(labs) != 1:
        raise Unusable(f"expected one `lab = Lab(...)`, not {len(labs)}")
    modules = _modules_of(package)
    lab, found = _inherited(labs[0])
    for module in modules:
        for value in vars(module).values():
            check = getattr(value, "__dict__", {}).get("declared")
            if not isinstance(check, Check) or value.__module__ != module.__name__:
                continue
            if found.setdefault(check.test, check) is not check:
                raise Unusable(f"two checks are called {check.test}")
    names = sorted(found, key=lambda name: found[name].milestone or float("inf"))
    ordered = {name: found[name] for name in names}
    _validate(lab, ordered, is_ours=not folder)
    if not folder:
        return KnownLab(catalog.parse_lab(lab.name), lab, ordered)
    files = tuple(Path(module.__file__) for module in modules if module.__file__)
    return KnownLab(lab.name, lab, ordered, folder, files)


def _modules_of(package: ModuleType) -> list[ModuleType]:
    """Return a package and those of its modules that are imported, in the order of their names."""
    prefix = f"{package.__name__}."
    imported = sorted(sys.modules.items())
    return [module for name, module in imported if f"{name}.".startswith(prefix)]


def _inherited(lab: Lab) -> tuple[Lab, dict[str, Check]]:
    """Return a lab with the gate and the checks that it takes from one of ours, if any."""
    variation = lab.varies
    if not variation:
        return lab, {}
    try:
        base = get(catalog.parse_lab(variation.lab))
        varied = variations.varied_lab(lab, variation, base.lab)
    except (argparse.ArgumentTypeError, ValueError) as error:
        raise Unusable(f"Variation: {error}") from None
    return varied, variations.varied_checks(variation, base.checks)


def _validate(lab: Lab, found: dict[str, Check], is_ours: bool) -> None:
    if not is_ours and not catalog.LAB_NAME.fullmatch(lab.name):
        raise Unusable(f"name the lab by a word in lower case, such as counter, not {lab.name!r}")
    if not found:
        raise Unusable("it has no function with @check(...)")
    for check in found.values():
        if absent := set(check.excused_by) - set(found):
            raise Unusable(f"{check.test} is excused by {min(absent)}, which is no check")
    excuses = {name: check.excused_by for name, check in found.items()}
    try:
        graphlib.TopologicalSorter(excuses).prepare()
    except graphlib.CycleError as error:
        raise Unusable(f"checks excuse each other: {', '.join(error.args[1])}") from None
