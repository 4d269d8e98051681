"""How a server of labs 6 to 6c is started: its arguments, and its config.conf."""

from collections.abc import Iterable
from pathlib import Path

FORMS = "{id}", "{id} config.conf", "config.conf {id}"  # of its arguments, the task's first
# For a server with named options: the values of those whose names match a pattern.
OPTIONS = {"conf": ["config.conf"], "id|node|server|num|index": ["{id}"]}
CONFIG = "config.conf"
CONFIG_LINE = "{id} {host} {port}"


def write_config(folder: Path, scripts: Iterable[str], text: str, name: str = CONFIG) -> None:
    """Write the list of servers beside each script, and over the submission's own lists.

    Its last line has a line end only if the submission's file has one.
    """
    own = [path for path in folder.rglob("*") if path.name.lower() == name.lower()]
    newline = "\n" if own and own[0].read_bytes().endswith(b"\n") else ""
    paths = set(own)
    for script in scripts:
        script_folder = (folder / script).parent
        paths.update([script_folder / name, script_folder / name.capitalize()])
    for path in paths:
        path.unlink(missing_ok=True)
        path.write_text(text.removesuffix("\n") + newline)
