"""Copy files of the checkout for a test, and edit them."""

import shutil
import stat
from pathlib import Path


def change(path: Path, old: str, new: str) -> None:
    """Replace a text wherever the file has it; fail if it has none."""
    text = path.read_text("utf-8")
    assert old in text, old
    path.write_text(text.replace(old, new), "utf-8")


def change_once(path: Path, old: str, new: str) -> None:
    """Replace a text; raise ValueError unless the file has it exactly once."""
    if path.read_text("utf-8").count(old) != 1:
        raise ValueError(f"{old!r} is not once in {path}")
    change(path, old, new)


def sides_of(hunk: str) -> tuple[str, str]:
    """Return the old and the new text of a hunk of a diff."""
    lines = hunk.splitlines(keepends=True)
    old = "".join(line[1:] for line in lines if not line.startswith("+"))
    new = "".join(line[1:] for line in lines if not line.startswith("-"))
    return old, new


def copy_to_edit(source: Path, target: Path, **options) -> Path:
    """Do as shutil.copytree, but let the copy be written even if the checkout is read-only."""
    shutil.copytree(source, target, **options)
    for path in target, *target.rglob("*"):
        if not path.is_symlink():
            path.chmod(path.stat().st_mode | stat.S_IWUSR)
    return target
