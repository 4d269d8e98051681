"""Let the releases add what directories.zip lacks: python -m tests.lab06.released"""

import json
import re
import tempfile
import zipfile
from functools import partial
from pathlib import Path

from labtools.common.processes import spawning
from labtools.common.waiting import wait_until
from tests.lab06.cluster import SERVER, Cluster
from tests.lab06.released import ARCHIVE, LATER_VALUES, VALUES, swap
from tests.support.releases import since, unpacked

FILLERS = [("filler", "x" * 20_000)] * 210  # more than 4 MB, so the log is compacted


def term_and_vote(lines: list[str]) -> tuple[int, int | None]:
    term = 0
    vote = None
    for line in lines:
        said = re.search(r"Term: (\d+)", line)
        if said and int(said[1]) != term:
            term = int(said[1])
            vote = None
        elif line.startswith("Voted for"):
            vote = int(line.split()[-1])
    return term, vote


def record(archive, name: str, release: str, data_dir: str, commands: list) -> list:
    """Run a cluster, kill it, and add its files to the archive; return its terms and votes."""
    with tempfile.TemporaryDirectory() as folder, spawning() as spawn:
        script = unpacked(release) / SERVER
        cluster = Cluster(spawn, Path(folder), 3, "--data-dir", data_dir, script=script)
        cluster.roles()

        def set_at_leader(key: str, value: str, sequence: int):
            return cluster.setval(cluster.leader(), key, value, client_id=7, sequence=sequence)

        can_swap = release in since("1.5.0")
        if can_swap:
            swap(cluster, client=8)
        for sequence, (key, value) in enumerate(commands, 1):
            wait_until(partial(set_at_leader, key, value, sequence))
        if can_swap:
            swap(cluster, client=9)
        if commands:
            key, value = commands[-1]
            wait_until(lambda: all(cluster.value(member, key) == value for member in range(3)))
        leader, followers = cluster.roles()
        for member in (*followers, leader):
            cluster.servers[member].kill()
        for file in sorted(Path(folder).rglob("raft*")):
            archive.write(file, name / file.relative_to(folder))
        return [term_and_vote(server.lines) for server in cluster.servers]


def main() -> None:
    later = list(LATER_VALUES.items())
    commands = [*later[:30], *FILLERS, ("filler", "small"), *later[30:]]
    runs = {
        "format1": ("a784c89", "..", list(VALUES.items())),
        "format2": ("cab5e79", ".", commands),
        "format3": ("16cfb94", ".", commands),
        "format4": ("8452a99", ".", commands),
        "format5": ("b9e0069", ".", commands),
        "format6": ("1255a9c", ".", commands),
        "idle2": ("cab5e79", ".", []),
    }
    with zipfile.ZipFile(ARCHIVE, "a", zipfile.ZIP_DEFLATED, compresslevel=9) as archive:
        present = {file.partition("/")[0] for file in archive.namelist()}
        for name in sorted(runs.keys() - present):
            terms_and_votes = record(archive, name, *runs[name])
            archive.writestr(f"{name}.json", json.dumps({name: terms_and_votes}))


if __name__ == "__main__":
    main()
