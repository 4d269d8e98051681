"""A Raft cluster of real processes, the lines between them, and methods to control both."""

from collections.abc import Callable, Sequence
from pathlib import Path

from labtools.catalog import ROOT
from labtools.common.ports import free_port
from labtools.common.waiting import Failure, pass_time, wait_until
from tests.support.harness import LOSSY, load
from tests.support.stubs import compile_proto

rpc = load(ROOT / "lab06_raft/network/rpc.py")
messages, services = compile_proto(ROOT / "lab06_raft/raft.proto")
SERVER, CLIENT = "lab06_raft/server.py", "lab06_raft/client.py"
TROUBLED = "tests/lab06/troubled.py"  # a server with a slow disk, or with many snapshots

# Election timeouts. The long ones keep a busy machine from causing needless elections. A test whose
# subject is timing asks for the assignment's, and so does one with a plain solution's servers.
ASSIGNED = "150 to 300 ms"
LONG = "1 to 2 s"


def command_of(script: str | Path, timeouts: str) -> list:
    """Return the first arguments of `spawn` that run a script with these election timeouts."""
    return ["tests/lab06/long_timeouts.py", ROOT / script] if timeouts == LONG else [script]


def states_of(servers: list) -> list[tuple[str, int]]:
    """Return the role and term that each server has printed last, such as ("leader", 3)."""
    found = []
    for server in servers:
        said = [line.split() for line in server.lines if line.startswith("I am a ")]
        found.append((said[-1][3].rstrip("."), int(said[-1][5])) if said else ("", -1))
    return found


def wait_for_followers(servers: list) -> int:
    """Wait for a leader that all the others follow; return its number."""

    def followed():
        states = states_of(servers)
        followers = [("follower", states[0][1])] * (len(states) - 1)
        leader = ("leader", states[0][1])
        if sorted(states) != [*followers, leader]:
            return None
        pass_time(0.1)  # until its first heartbeats arrive, another election may begin
        return [states.index(leader)] if states_of(servers) == states else None

    return wait_until(followed, "one leader and its followers")[0]


def settled(servers: list, scene: Callable[[], None]) -> None:
    """Run a scene that needs one leader throughout; repeat it if an election has interrupted it.

    On a busy machine a leader's heartbeats may come too late for the ASSIGNED timeouts.
    """
    for _ in range(10):
        wait_for_followers(servers)
        before = states_of(servers)
        try:
            return scene()
        except AssertionError:
            if states_of(servers) == before:
                raise
    raise Failure("an election interrupted every attempt")


class Cluster:
    """Servers 0 to n-1, each started in a folder with a config.conf of its own.

    Args:
        spawn: the fixture. folder: for the servers' folders. size: how many servers.
        options: further arguments of each server. script: the program that runs a server.
        relay: makes the relay of a port, which goes between each two servers.
        timeouts: ASSIGNED or LONG. A single server has no use for long ones, and never gets them.
    """

    def __init__(
        self,
        spawn,
        folder,
        size: int,
        *options,
        relay: Callable | None = None,
        script: str = SERVER,
        timeouts: str = ASSIGNED,
    ):
        self.spawn = spawn
        self.script = script
        self.timeouts = timeouts if size > 1 else ASSIGNED
        self.options = options
        self.ports = [free_port() for _ in range(size)]
        self.folders = [folder / str(n) for n in range(size)]
        self.relays = {}
        self.servers = [None] * size
        for n in range(size):
            self.folders[n].mkdir()
            (self.folders[n] / "config.conf").write_text(self._config(n, relay))
            self.start(n)

    def _config(self, n: int, relay) -> str:
        lines = []
        for peer, port in enumerate(self.ports):
            if relay and peer != n:
                self.relays[n, peer] = relay(port)
                port = self.relays[n, peer].port
            lines.append(f"{peer} 127.0.0.1 {port}\n")
        return "".join(lines)

    def start(self, n: int):
        """Start server n, for the first time or again."""
        command = command_of(self.script, self.timeouts)
        self.servers[n] = self.spawn(*command, n, *self.options, cwd=self.folders[n])
        return self.servers[n]

    def states(self) -> list[tuple[str, int]]:
        """Return the role and term that each server has printed last, such as ("leader", 3)."""
        return states_of(self.servers)

    def leader(self, other_than: int | None = None, timeout=20.0) -> int:
        """Wait for a leader of the latest term; return its number."""

        def leading():
            states = self.states()
            latest = max(term for _, term in states)
            for n, state in enumerate(states):
                if state == ("leader", latest) and n != other_than and self.servers[n].running:
                    return [n]
            return None

        return wait_until(leading, "a leader of the latest term", timeout)[0]

    def roles(self) -> tuple[int, list[int]]:
        """Wait for a leader that all the others follow; return it and the others.

        A server that has started late must have caught up too, or a pause of another stops both.
        """
        leader = wait_for_followers(self.servers)
        members = range(len(self.servers))
        wait_until(lambda: not any(map(self.is_recovering, members)), "all servers to catch up")
        return leader, [n for n in range(len(self.servers)) if n != leader]

    def followers(self) -> list[int]:
        """Wait for a leader that all the others follow; return the others."""
        return self.roles()[1]

    def settled(self, scene: Callable[[], None]) -> None:
        """Run a scene that needs one leader throughout; repeat it after an election."""
        settled(self.servers, scene)

    # The client

    def address(self, n: int) -> tuple[str, int]:
        return "127.0.0.1", self.ports[n]

    def client(self, n: int):
        """Start a client where server n runs."""
        return self.spawn(CLIENT)

    def ask(self, n: int, *lines: str) -> list[str]:
        """Type lines to a client that is connected to server n; return its answers."""
        client, (host, port) = self.client(n), self.address(n)
        for line in (f"connect {host} {port}", *lines, "quit"):
            client.send(line)
        assert client.wait() == 0
        assert (client.lines[0], client.lines[-1]) == ("The client starts", "The client ends")
        return client.lines[1:-1]

    # RPCs; None is for "no answer", which leaves the outcome open

    def call(self, n: int, method: str, request, timeout=5.0):
        with rpc.open_channel(f"127.0.0.1:{self.ports[n]}") as channel:
            try:
                call = getattr(services.RaftStub(channel), method)
                return call(request, timeout=timeout, wait_for_ready=LOSSY)
            except rpc.grpc.RpcError:
                return None

    def answers(self, n: int) -> bool:
        return self.call(n, "GetLeader", messages.GetLeaderRequest()) is not None

    def is_recovering(self, n: int) -> bool:
        reply = self.call(n, "Status", messages.StatusRequest(at_once=True), timeout=1.0)
        return bool(reply and reply.recovering)

    def setval(self, n: int, key: str, value: str, timeout=5.0, **session) -> bool | None:
        request = messages.SetValRequest(key=key, value=value, **session)
        reply = self.call(n, "SetVal", request, timeout)
        return reply and reply.success

    def getval(self, n: int, key: str, timeout=5.0):
        return self.call(n, "GetVal", messages.GetValRequest(key=key), timeout)

    def write(self, key: str, value: str, through: Sequence[int] | None = None) -> None:
        """Set a value, asking these servers in turn (all, by default), whatever elections come."""
        servers = range(len(self.servers)) if through is None else through
        wait_until(lambda: any(self.setval(n, key, value) for n in servers), f"{key} to be set")

    def value(self, n: int, key: str) -> str | None:
        reply = self.getval(n, key)
        return reply.value if reply and reply.success else None

    # Faults

    def break_down(self, n: int, fault: str) -> Callable:
        """Let one server fail by "kill", "stop" or "suspend"; return what ends the fault.

        A suspension ends by itself after 2 s, so the returned function only waits for that. If the
        others have not elected a leader by then, the same server may lead again.
        """
        if fault == "kill":
            self.servers[n].kill()
            return lambda: self.start(n)
        if fault == "stop":
            self.servers[n].pause()
            return self.servers[n].resume
        request = messages.SuspendRequest(period=2)
        wait_until(lambda: self.call(n, "Suspend", request), f"server {n} to be suspended")
        return lambda: wait_until(lambda: self.answers(n), f"server {n} to answer again")

    def isolate(self, *group: int) -> None:
        """Hold back all data between the group and the others; no connection is closed."""
        for (a, b), relay in self.relays.items():
            if (a in group) != (b in group):
                relay.hold()

    def deafen(self, n: int) -> None:
        """Let server n send, but receive nothing: no replies, no requests."""
        for (a, b), relay in self.relays.items():
            if a == n:
                relay.deafen()
            elif b == n:
                relay.hold()

    def heal(self, old_connections=True) -> None:
        for relay in self.relays.values():
            relay.release(old_connections)
