"""What a program cannot import: packages, which the teacher may allow, and its own files."""

import re
from collections.abc import Container

from labtools.datatypes.failures import Kind
from labtools.datatypes.results import LabResult
from labtools.grading.submissions.finding import NO_PROGRAM
from labtools.grading.submissions.own_modules import not_imported, noted

PACKAGE_OF = {  # modules that pip knows under another name
    "Crypto": "pycryptodome",
    "PIL": "pillow",
    "bs4": "beautifulsoup4",
    "cv2": "opencv-python",
    "dateutil": "python-dateutil",
    "dotenv": "python-dotenv",
    "grpc_reflection": "grpcio-reflection",
    "sklearn": "scikit-learn",
    "yaml": "pyyaml",
}
# Usual names of a student's own files. If one is missing, a stranger's package is no help.
OWN_MODULE = re.compile(
    r".*_pb2.*|(lab|week).*|client|common|config|const(ants)?|helpers?|protos?|server|src|utils?"
)
_OF_STARTERS = "election", "gcd", "node", "prime", "registry", "replication"
_FOLDER = re.compile(r"(lab|week)_?\d+[bc]?|protos?|src", re.I)


def lacking(lab: LabResult, started: Container[str] = ()) -> list[str]:
    """Return the missing packages and files that make a lab's mark wait for the teacher.

    Args:
        started: the programs for which the teacher has given a command.
    """
    _, _, roles = lab.found.partition(NO_PROGRAM)
    absent = [role for role in roles.replace(",", " ").split() if role not in started]
    programs = [f"the {role}" for role in absent if lab.score < lab.most]
    return [*sorted({*missing_files(lab).values(), *programs}), *installable(lab)]


def installable(lab: LabResult) -> list[str]:
    """Return pip's names of the missing modules that may be packages."""
    modules = set(not_imported(lab)) - missing_files(lab).keys()
    return sorted(PACKAGE_OF.get(module, module) for module in modules if "_pb2" not in module)


def missing_files(lab: LabResult) -> dict[str, str]:
    """Return by module the student's own files that are missing, and have cost a lab points."""
    files = noted(lab)
    for module in not_imported(lab):
        if module in files:
            continue
        if "_pb2" in module:
            results = filter(None, [lab.gate, *lab.results])
            if not any(result.failure.kind == Kind.PROTO for result in results):
                files[module] = f"{module.partition('_pb2')[0]}.proto"  # The grader compiles it.
        elif _is_own(module):
            path = module.replace(".", "/")
            files[module] = f"{path}/" if _FOLDER.fullmatch(module) else f"{path}.py"
    return files


def _is_own(module: str) -> bool:
    """Tell whether a module is surely no package. This chooses the advice, and never the mark."""
    is_usual = OWN_MODULE.fullmatch(module.lower()) or module.lower() in _OF_STARTERS
    return bool(is_usual) or not re.fullmatch(r"[A-Za-z]\w*", module, re.ASCII)
