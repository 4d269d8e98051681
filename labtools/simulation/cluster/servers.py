"""The servers of a run: their starts, and in lab 6c their crashes."""

from collections import Counter
from collections.abc import Callable
from functools import partial
from pathlib import Path

from labtools.simulation.cluster.lab import FIRST_PORT, Habits
from labtools.simulation.world.chance import Fault, Faults
from labtools.simulation.world.disk import Loss
from labtools.simulation.world.process import Process
from labtools.simulation.world.world import World

CRASH = "crash"
_SPREAD = 0.02  # s within which the servers are started
_DOWNTIMES = 0.003, 0.05, 0.4  # s
_TORN = 0.7  # the share of the power cuts that leave a part of an unsynced append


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
        self.torn: set[str] = set()  # the servers whose last crash has left a part of an append
        self._world = world
        self._chance = faults.chance
        self._stretch = faults.seed.stretch
        self._habits = habits
        self._on_start = on_start
        self._lives: Counter[str] = Counter()
        self._remains: dict[str, Path] = {}  # what a crash has left of each data directory
        for number, lane in enumerate(self.lanes):
            world.network.owners[FIRST_PORT + number] = lane
            delay = self._chance.between(0, _SPREAD, "start", lane)
            world.scheduler.after(delay, partial(self.start, lane))

    def port_of(self, lane: str, path: str) -> int:
        """Return the port at which a client finds an RPC of a server.

        Of the ports on which that server has listened, this is the last that serves the RPC now, or
        else the last of all. If there is none, it is the port in config.conf.
        """
        network = self._world.network
        ports = [port for port, owner in network.owners.items() if owner == lane]
        for port in reversed(ports):
            if port in network.listeners and network.listeners[port].serves(path):
                return port
        return ports[-1] if ports else FIRST_PORT + self.lanes.index(lane)

    def crash(self, fault: Fault, lane: str, where: str, needs_power_cut: bool = False) -> None:
        """Kill a server, and start it again soon. The fault may make that a power cut, or hit all.

        Args:
            where: when or where it comes, as the end of a sentence.
            needs_power_cut: a kill would show nothing, since it keeps what is not synced.
        """
        loses_power = needs_power_cut or fault.chance.number("power") < 0.5
        is_torn = fault.chance.number("torn") < _TORN
        kept_share = fault.chance.number("kept share") if is_torn else 0.0
        hits_all = fault.chance.number("all") < 0.2
        downtime = fault.chance.pick(_DOWNTIMES, "downtime") * self._stretch
        losses: list[Loss] = []
        victims = list(self.servers.values()) if hits_all else [self.servers[lane]]
        victims = [server for server in victims if not server.is_dead]
        for server in victims:
            owner = f" of {server.name}" if hits_all else ""
            own_losses = self._keep_remains(server, loses_power, kept_share)
            losses += [loss._replace(file=loss.file + owner) for loss in own_losses]
        if hits_all:
            action = "all servers lose their power" if loses_power else "all servers are killed"
            fault.text = f"{action}, {lane} {where}"
        else:
            fault.text = f"{lane} {'loses its power' if loses_power else 'is killed'} {where}"
        fault.text += _losses_in_words(losses)
        fault.text += f"; restart after {downtime * 1000:.0f} ms"
        for server in victims:  # This breaks calls off, and --verbose must tell of the fault first.
            server.kill()
            self._world.scheduler.after(downtime, partial(self.start, server.name))

    def kill(self, server: Process) -> None:
        self._keep_remains(server)
        server.kill()

    def _keep_remains(
        self, server: Process, loses_power: bool = False, kept_share: float = 0.0
    ) -> list[Loss]:
        """Copy the files of a server that is about to die; see `Disk.after_crash`."""
        self._lives[server.name] += 1
        if not server.disk:
            return []
        with self._world.unguarded():
            self._remains[server.name] = self._data_of(server.name, "after")
            losses = server.disk.after_crash(self._remains[server.name], loses_power, kept_share)
        self.torn.discard(server.name)
        if any(loss.kept for loss in losses):
            self.torn.add(server.name)
        return losses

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


def _losses_in_words(losses: list[Loss]) -> str:
    """Return the clauses about the files, each after a semicolon."""
    undone = [loss.file for loss in losses if not loss.kept]
    words = f"; unsynced changes to {', '.join(undone)} are lost" if undone else ""
    for file, kept, appended in losses:
        if kept:
            words += f"; {file} keeps only {kept} of its last {appended} bytes"
    return words
