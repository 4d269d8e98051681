"""What a program cannot import: packages, which the teacher may allow, and its own files."""

import re

from labtools.grading.common.failures import Kind
from labtools.grading.common.results import LabResult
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


def lacking(lab: LabResult) -> list[str]:
    """Return the missing packages and files that make a lab's mark wait for the teacher."""
    files = missing_files(lab)
    modules = (module for module in not_imported(lab) if not OWN_MODULE.fullmatch(module.lower()))
    return sorted(files.get(module) or PACKAGE_OF.get(module, module) for module in modules)


def installable(lab: LabResult) -> list[str]:
    """Return pip's names of the packages among them."""
    return sorted(set(lacking(lab)).difference(missing_files(lab).values()))


def missing_files(lab: LabResult) -> dict[str, str]:
    """Return by module the student's own files that are missing, and have cost a lab points."""
    files = {}
    known = noted(lab)
    for module in not_imported(lab):
        if module in known:
            files[module] = known[module]
        elif "_pb2" in module:
            results = filter(None, [lab.gate, *lab.results])
            if not any(result.failure.kind == Kind.PROTO for result in results):
                files[module] = f"{module.partition('_pb2')[0]}.proto"  # The grader compiles it.
        elif OWN_MODULE.fullmatch(module.lower()) or module.lower() in _OF_STARTERS:
            files[module] = f"{module}/" if _FOLDER.fullmatch(module) else f"{module}.py"
    return files
