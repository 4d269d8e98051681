"""Edit a file that a test has copied or written."""

from pathlib import Path


def change(path: Path, old: str, new: str) -> None:
    """Replace a text wherever the file has it; fail if it has none."""
    text = path.read_text("utf-8")
    assert old in text, old
    path.write_text(text.replace(old, new), "utf-8")
