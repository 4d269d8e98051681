"""Let the releases add what directories.zip lacks: python -m tests.lab06.released"""

import json
import re
import tempfile
import zipfile
from pathlib import Path

from labtools.common.processes import spawning
from labtools.common.waiting import wait_until
from tests.lab06.cluster import SERVER, Cluster
from tests.lab06.released import ARCHIVE, LATER_VALUES, VALUES, swap
from tests.support.releases import since, unpacked

FILLERS = [("filler", "x" * 20_000)] * 210  # more than 4 MB, so the log is compacted


def term_and_vote(lines: list[str]) -> tuple[int, int | None]:
    term, vote = 0, None
    for line in lines:
        if (said := re.search(r"Term: (\d+)", line)) and int(said[1]) != term:
            term, vote = int(said[1]), None
        elif line.startswith("Voted for"):
            vote = int(line.split()[-1])
    return term, vote


def record(archive, name: str, release: str, data_dir: str, commands: list) -> list:
    """Run a cluster, kill it, and add its files to the archive; return its terms and votes."""
    with tempfile.TemporaryDirectory() as folder, spawning() as spawn:
        script = unpacked(release) / SERVER
        cluster = Cluster(spawn, Path(folder), 3, "--data-dir", data_dir, script=script)
        cluster.roles()
        if can_swap := release in since("1.5.0"):
            swap(cluster, client=8)
        for number, command in enumerate(commands, 1):
            session = {"client_id": 7, "sequence": number}
            wait_until(lambda c=command, s=session: cluster.setval(cluster.leader(), *c, **s))
        if can_swap:
            swap(cluster, client=9)
        if commands:
            key, value = commands[-1]
            wait_until(lambda: all(cluster.value(n, key) == value for n in range(3)))
        leader, followers = cluster.roles()
        for n in (*followers, leader):
            cluster.servers[n].kill()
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
        for name in sorted(runs.keys() - {it.partition("/")[0] for it in archive.namelist()}):
            archive.writestr(f"{name}.json", json.dumps({name: record(archive, name, *runs[name])}))


if __name__ == "__main__":
    main()
