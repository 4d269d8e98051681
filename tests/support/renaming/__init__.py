"""Give the variables of a lab meaningless names, and change nothing else.

A new name is as long as the old one, so lines and columns stay. A name has one of three roles:

    local       Python's scopes tell where it is meant.
    parameter   Keyword arguments mean it too, so the callee must be known.
    attribute   It belongs to an object, a class or a module, so the receiver must be known.

`self.term` is the program's own, and `request.term` is protobuf's. If one use of a name is in
doubt, the name stays wherever it has that role.

The rules cover the Raft servers of this repository, and not all of Python. limits.py says what
they leave out. Compare some runs of a new program with those of its renamed copy.
"""

from pathlib import Path

from tests.support.renaming.choice import uses_to_rename
from tests.support.renaming.files import read_program, read_protos
from tests.support.renaming.limits import refuse_unsupported
from tests.support.renaming.names import invent_names
from tests.support.renaming.owners import Owners
from tests.support.renaming.program import Program
from tests.support.renaming.rewriting import renamed_text

__all__ = ["rename_variables"]


def rename_variables(folder: Path) -> dict[str, str]:
    """Rewrite the hand-written .py files of a folder, and return the new name of each old one.

    A name in the result may have stayed in another role: as a protobuf field, or as a method.

    Raises:
        ValueError: if the program uses something that is not supported. No file has changed then.
    """
    files = read_program(folder)
    refuse_unsupported(files)
    protos = read_protos(folder)
    program = Program(files)
    uses = uses_to_rename(program, Owners(program, protos))

    old_names = {use.name for use in uses}
    all_text = " ".join([protos, *(file.text for file in files)])
    new_names = invent_names(old_names, all_text)
    texts = [renamed_text(file, uses, new_names) for file in files]
    for file, text in zip(files, texts, strict=True):
        file.write(text)
    return new_names
