"""The servers of a run: their starts, and in lab 6c their crashes."""

from collections import Counter
from collections.abc import Callable
from functools import partial
from pathlib import Path

from labtools.simulation.chance import Fault, Faults
from labtools.simulation.process import Process
from labtools.simulation.raft.lab import FIRST_PORT, Habits
from labtools.simulation.world import World

CRASH = "crash"
_SPREAD = 0.02  # s within which the servers are started
_DOWNTIMES = 0.003, 0.05, 0.4  # s


class Cluster:
    """`servers` has the latest process of each lane, which may be dead.

    Args:
        on_start: is told of each process before it runs, and whether it is a restart.
    """

    def __init__(
        self,
        world: World,
        faults: Faults,
        size: int,
        habits: Habits,
        on_start: Callable[[Process, bool], None],
    ) -> None:
        self.lanes = [f"server {number}" for number in range(size)]
        self.servers: dict[str, Process] = {}
        self._world = world
        self._chance = faults.chance
        self._habits = habits
        self._on_start = on_start
        self._lives: Counter[str] = Counter()
        self._remains: dict[str, Path] = {}  # what a crash has left of each data directory
        for number, lane in enumerate(self.lanes):
            world.network.owners[FIRST_PORT + number] = lane
            delay = self._chance.between(0, _SPREAD, "start", lane)
            world.scheduler.after(delay, partial(self.start, lane))

    def port_of(self, lane: str) -> int:
        """Return the port on which a server has last listened, or else that in config.conf."""
        ports = [port for port, owner in self._world.network.owners.items() if owner == lane]
        return ports[-1]

    def crash(self, fault: Fault, lane: str, where: str) -> None:
        """Kill a server, and start it again soon. The fault may make that a power cut, or hit all.

        Args:
            where: when or where it comes, as the end of a sentence.
        """
        loses_power = fault.chance.number("power") < 0.5
        hits_all = fault.chance.number("all") < 0.2
        downtime = fault.chance.pick(_DOWNTIMES, "downtime")
        losses = []
        victims = list(self.servers.values()) if hits_all else [self.servers[lane]]
        for server in victims:
            if not server.is_dead:
                owner = f" of {server.name}" if hits_all else ""
                losses += [file + owner for file in self.kill(server, loses_power)]
                self._world.scheduler.after(downtime, partial(self.start, server.name))
        if hits_all:
            action = "all servers lose their power" if loses_power else "all servers are killed"
            fault.text = f"{action}, {lane} {where}"
        else:
            fault.text = f"{lane} {'loses its power' if loses_power else 'is killed'} {where}"
        if losses:
            fault.text += f"; unsynced changes to {', '.join(dict.fromkeys(losses))} are lost"
        fault.text += f"; restart after {downtime * 1000:.0f} ms"

    def kill(self, server: Process, loses_power: bool = False) -> list[str]:
        """Return the files that lose something."""
        server.kill()
        self._lives[server.name] += 1
        if not server.disk:
            return []
        with self._world.unguarded():
            self._remains[server.name] = self._data_of(server.name, "after")
            return server.disk.after_crash(self._remains[server.name], loses_power)

    def _data_of(self, lane: str, stage: str = "") -> Path:
        """Return a server's data directory, or its copy of "before" or "after" the last crash."""
        name = str(self.lanes.index(lane))
        if stage:
            name += f".{stage}-{self._lives[lane]}"
        return self._world.folder / "simulated-data" / name

    def _prepare_data(self, lane: str) -> Path:
        data = self._data_of(lane)
        self._world.has_changed_folder = True
        data.parent.mkdir(exist_ok=True)
        remains = self._remains.pop(lane, None)
        if remains and remains.exists():
            try:
                data.rename(self._data_of(lane, "before"))
            except OSError:  # Windows moves no folder in which the dead process has open files.
                return remains
            remains.rename(data)
        return data

    def start(self, lane: str) -> None:
        """Start a server, unless it runs."""
        if lane in self.servers and not self.servers[lane].is_dead:
            return
        data = self._prepare_data(lane) if self._habits.lab == "6c" else None
        arguments = self._habits.arguments(self.lanes.index(lane), data)
        seed = self._chance.digest(lane, self._lives[lane]).hex()
        is_restart = lane in self.servers
        self.servers[lane] = self._world.add(lane, seed, arguments, data)
        self._on_start(self.servers[lane], is_restart)
        self._world.start(self.servers[lane])
