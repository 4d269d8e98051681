"""Copies of the plain solutions that are ready to run."""

from grpc_tools import protoc

from labtools.catalog import PACKAGE, plain_folder
from tests.support.edits import copy_to_edit

EXAMPLES = PACKAGE / "course" / "examples"


def compiled(lab, parent):
    """Copy a plain solution, or an example's, into a folder, and run protoc there."""
    folder = parent / f"plain{lab}"
    example = EXAMPLES / str(lab)
    sources = [example / "given", example / "solution"] if example.is_dir() else [plain_folder(lab)]
    for source in sources:
        copy_to_edit(source, folder, dirs_exist_ok=True)
    for proto in folder.glob("*.proto"):
        outputs = f"--python_out={folder}", f"--grpc_python_out={folder}"
        assert protoc.main(["protoc", f"-I{folder}", *outputs, str(proto)]) == 0
    return folder
