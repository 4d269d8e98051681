"""Stop `labs grade` where the sandbox would not protect the teacher from the students' programs."""

from pathlib import Path

from labtools import sandbox
from labtools.catalog import LabId
from labtools.grading.loader import known
from labtools.grading.runner.machine import Machine
from labtools.grading.submissions import Unusable
from labtools.sandbox.view import View
lazy from labtools.sandbox import landlock

_ALLOW_NAMESPACES = "sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0"


def require_sandbox(machine: Machine, where: str = "this machine") -> None:
    """Raise Unusable if programs could act with the rights of the grader's user."""
    if machine.isolation == sandbox.NONE:
        reasons = [f"{kind}: {obstacle}" for kind, obstacle in machine.obstacles.items()]
        why = "; ".join(reasons) or "only Linux has one"
        danger = (
            f"no sandbox works on {where} ({why}), so a student's program could read and change"
            " your files."
        )
    elif machine.isolation == sandbox.LANDLOCK and landlock.leaves_sockets_open():
        danger = (
            f"{where} has no namespaces, and its Landlock is too old to keep a student's program"
            " from starting any command through your D-Bus or tmux."
        )
    else:
        return
    lines = [danger]
    if machine.obstacles:  # It is Linux.
        lines += ["On Ubuntu, this allows namespaces:", f"    {_ALLOW_NAMESPACES}"]
    lines.append(
        "For other machines, see docs/teachers/sandbox.md. If you trust all of these programs,"
        " add --no-sandbox, which OUT then remembers"
    )
    raise Unusable("\n".join(lines))


def require_hidden(machine: Machine, labs: list[LabId], private: list[Path]) -> None:
    """Raise Unusable if programs could read one of these paths, or the solution of a lab."""
    if machine.isolation == sandbox.JAIL:
        return
    loaded = [known.get(lab) for lab in labs]
    tools = [tool for lab in loaded if lab.recipe for tool in lab.recipe.tools()]
    view = View.of(tuple(tools))
    readable = set(view.shown)
    if machine.isolation == sandbox.LANDLOCK:
        readable.add(landlock.SHARED_MEMORY)
    for path in *private, *(lab.folder for lab in loaded if lab.folder):
        places = {path.resolve(), *path.resolve().parents}
        folders = places & readable
        if folders and places.isdisjoint(view.hidden):
            raise Unusable(
                f"the sandbox cannot hide {path}, since programs may read all in {min(folders)}:"
                " move it elsewhere, such as into your home folder"
            )
