"""Copies of the plain solutions that are ready to run."""

import shutil

from grpc_tools import protoc

from labtools.catalog import PLAIN

UNBUFFERED = {"PYTHONUNBUFFERED": "1"}  # The plain solutions print as for a terminal.


def compiled(lab, parent):
    """Copy a plain solution into a folder, and run protoc there as its task says."""
    folder = shutil.copytree(PLAIN / f"lab{lab}", parent / f"plain{lab}")
    for proto in folder.glob("*.proto"):
        outputs = f"--python_out={folder}", f"--grpc_python_out={folder}"
        assert protoc.main(["protoc", f"-I{folder}", *outputs, str(proto)]) == 0
    return folder
