"""Data directories that the servers of earlier releases wrote; __main__.py makes them.

    format1/     a784c89: three servers in one directory, with VALUES
    format2/N/   cab5e79: server N of three, with LATER_VALUES, partly in its snapshot
    format3/N/   16cfb94: the same
    format4/N/   8452a99: the same, and SWAPS of client 8 in its snapshot and of client 9 in its log
    format5/N/   b9e0069: the same
    format6/N/   1255a9c: the same
    idle2/N/     cab5e79: after an election, without any value

All servers were killed, so their write-ahead logs are not merged. The JSON files have the term and
the vote that each one printed last.
"""

import json
import zipfile
from collections import ChainMap
from functools import cache
from pathlib import Path

from labtools.common.waiting import wait_until
from tests.lab06.cluster import Cluster, messages

ARCHIVE = Path(__file__).with_name("directories.zip")
VALUES = {f"key{n}": f"значение-{n}" for n in range(50)}
LATER_VALUES = {"long" * 100: "key", "filler": "small", **dict.fromkeys(VALUES, "later")}
# (expected, value, whether it swaps), in turn on one key, which is absent before and after.
SWAPS = [(None, "a", True), ("b", "c", False), ("a", None, True), ("a", "d", False)]


def unpack(name: str, directory: Path) -> Path:
    """Put the files of one of these directories into another one; return that."""
    directory.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(ARCHIVE) as archive:
        for file in zipfile.Path(archive, f"{name}/").iterdir():
            (directory / file.name).write_bytes(file.read_bytes())
    return directory


def swap(cluster: Cluster, client: int) -> None:
    """Send a client's SWAPS, and check their results."""
    for sequence, (expected, value, swaps) in enumerate(SWAPS, 1):
        request = messages.CompareAndSetRequest(
            key="lock", expected=expected, value=value, client_id=client, sequence=sequence
        )

        def committed(request=request):
            reply = cluster.call(cluster.leader(), "CompareAndSet", request)
            return reply if reply and reply.success else None

        assert wait_until(committed).swapped == swaps


@cache
def printed(name: str, server: int) -> tuple[int, int | None]:
    """Return the last term of a server, and its vote in that term."""
    with zipfile.ZipFile(ARCHIVE) as archive:
        files = [file for file in archive.namelist() if file.endswith(".json")]
        tables = [json.loads(archive.read(file)) for file in files]
    run = name.partition("/")[0]
    return tuple(ChainMap(*tables)[run][server])
