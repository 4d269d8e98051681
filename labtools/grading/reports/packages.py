"""Packages that a program imports and the grader does not offer. The teacher decides on them."""

import re
import sys

from labtools.grading.common.results import PASSED, LabResult

NO_MODULE = re.compile(r"No module named '([A-Za-z]\w*)'", re.ASCII)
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


def lacking(lab: LabResult) -> list[str]:
    """Return pip's names of the packages for want of which a lab has lost points."""
    texts = [lab.fault, *(result.seen for result in lab.results if result.status not in PASSED)]
    modules = set(NO_MODULE.findall("\n".join(texts))) - sys.stdlib_module_names
    return sorted(PACKAGE_OF.get(m, m) for m in modules if not OWN_MODULE.fullmatch(m.lower()))
