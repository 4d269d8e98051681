"""Several hosts on one machine, around a router: Linux network namespaces.

    with Network() as network:
        client, server = network.host(), network.host()
        spawn("lab02_tcp_threads/server.py", 5555, "--host", "0.0.0.0", host=server)
        sock = client.call(lambda: socket.create_connection((server.address, 5555)))
        server.vanish()    # as in a power cut: no FIN, no RST, nothing comes back
        server.reappear()

A namespace has no name and ends with its last process and file descriptor. So nothing is left
behind, not even after kill -9, and tests that run at the same time do not disturb each other.

    unshare --net python -m tests.support.namespaces 2 command ...    # with 2 % loss on loopback
"""

import contextlib
import os
import re
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from labtools.common.libc import libc
from labtools.common.waiting import wait_until

CLONE_NEWNET = 0x40000000  # <linux/sched.h>
MTU = 1500  # bytes
VANISHED = 100  # the priority of the rules of `vanish`, by which `reappear` finds them

# A connection in the output of ss, with IPv4 addresses inside IPv6 ones as gRPC has them.
ENDPOINT = r"\[?(?:::ffff:)?(10\.[\d.]+)\]?:(\d+)"
CONNECTION = re.compile(rf"{ENDPOINT}\s+{ENDPOINT}")


class Unavailable(Exception):
    """This machine does not allow network namespaces; the message says why."""


class Host:
    """A machine of its own: a network namespace with loopback and one interface, eth0.

    Args:
        address: its IPv4 address. gateway: the router's on the same link.
    """

    def __init__(self, address: str = "", gateway: str = ""):
        self.address = address
        self.gateway = gateway
        self.fd = _new_namespace()
        self.path = f"/proc/{os.getpid()}/fd/{self.fd}"
        self.enter = ["nsenter", f"--net={self.path}", "--"]
        self.call(lambda: Path("/proc/sys/net/ipv6/conf/default/accept_dad").write_text("0"))
        # A new namespace may inherit that this machine has switched IPv6 off.
        self.call(lambda: Path("/proc/sys/net/ipv6/conf/all/disable_ipv6").write_text("0"))
        self.ip("link set lo up")

    def call[Result](self, function: Callable[[], Result]) -> Result:
        """Call a function in this namespace; a socket that it makes stays there."""

        def inside() -> Result:
            libc("setns", self.fd, CLONE_NEWNET)
            return function()

        return _in_a_thread(inside)

    def ip(self, command: str) -> str:
        """Run `ip` with a command in this namespace; return its output."""
        return self.run("ip", *command.split())

    def run(self, *command: str) -> str:
        """Run a program in this namespace; return its output."""
        return _run(*self.enter, *command)

    def link_local(self, interface: str) -> str:
        """Return the link-local IPv6 address of an interface; wait until it has one."""
        command = f"-6 -o address show dev {interface} scope link"
        return wait_until(lambda: re.search(r"fe80:[\w:]+", self.ip(command)), command)[0]

    def unplug(self) -> None:
        """Take the interface down: this host reaches no other one."""
        self.ip("link set eth0 down")

    def plug(self) -> None:
        """Bring the interface up, and restore its route."""
        self.ip("link set eth0 up")
        self.ip(f"route replace default via {self.gateway}")

    def close(self) -> None:
        """Close the namespace; it ends with the last process in it."""
        os.close(self.fd)


class Peer(Host):
    """A host on a link of the router; the router can drop all packets to and from it."""

    def __init__(self, router: Host, number: int, path_mtu: int):
        super().__init__(f"10.0.{number}.2", f"10.0.{number}.1")
        self.router = router
        port = f"port{number}"
        router.ip(f"link add {port} type veth peer name eth0 netns {self.path}")
        router.ip(f"address add {self.gateway}/24 dev {port}")
        router.ip(f"link set {port} mtu {path_mtu} up")
        self.ip(f"address add {self.address}/24 dev eth0")
        self.plug()

    def vanish(self) -> None:
        """Drop all packets to and from this host; neither side gets an error."""
        for way in ("to", "from"):
            self.router.ip(f"rule add {way} {self.address} priority {VANISHED} blackhole")

    def reject(self) -> None:
        """Refuse all connections to and from this host, as a firewall may; it needs nftables."""
        ends = (f"ip {end} {self.address} reject with tcp reset;" for end in ("saddr", "daddr"))
        chain = f"chain cut {{ type filter hook forward priority 0; {' '.join(ends)} }}"
        self.router.run("nft", f"table ip firewall {{ {chain}; }}")

    def reappear(self) -> None:
        """End `vanish`."""
        for way in ("to", "from"):
            self.router.ip(f"rule del {way} {self.address} priority {VANISHED} blackhole")


class Network(contextlib.ExitStack):
    """Hosts, each on its own link to one router; raises Unavailable if this machine allows none."""

    def __init__(self):
        super().__init__()
        try:
            self.router = self.enter_context(contextlib.closing(Host()))
            self.router.call(lambda: Path("/proc/sys/net/ipv4/ip_forward").write_text("1"))
        except (AttributeError, OSError, subprocess.SubprocessError) as error:
            self.close()
            reason = getattr(error, "stderr", None) or error
            raise Unavailable(f"needs Linux, root, ip and nsenter: {str(reason).strip()}") from None
        self._peers: list[Peer] = []

    def host(self, path_mtu: int = MTU) -> Peer:
        """Add a host; the router's link to it carries packets of `path_mtu` bytes at most."""
        peer = Peer(self.router, len(self._peers) + 1, path_mtu)
        self._peers.append(self.enter_context(contextlib.closing(peer)))
        return peer

    def forget_connections(self) -> None:
        """Drop the segments of every open TCP connection, as a restarted firewall does.

        Neither side gets an error, and new connections work.
        """
        found = [CONNECTION.findall(peer.run("ss", "-Htn")) for peer in self._peers]
        for source, port, target, target_port in {ends for some in found for ends in some}:
            ends = f"from {source} to {target} ipproto tcp sport {port} dport {target_port}"
            self.router.ip(f"rule add {ends} blackhole")


def with_file(file: Path, path: str) -> list[str]:
    """Return the beginning of a command that sees this file at `path`, as no other process does."""
    mount = f'mount --bind "$0" {path} && exec "$@"'
    return ["unshare", "--mount", "sh", "-c", mount, str(file)]


def _new_namespace() -> int:
    """Return a file descriptor of a new network namespace."""

    def make() -> int:
        libc("unshare", CLONE_NEWNET)
        return os.open("/proc/thread-self/ns/net", os.O_RDONLY)

    return _in_a_thread(make)


def _in_a_thread[Result](function: Callable[[], Result]) -> Result:
    """Call a function in a new thread, since each thread has its own namespace."""
    with ThreadPoolExecutor(1) as executor:
        return executor.submit(function).result()


def _run(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def lose(percent: float, interface: str, run: Callable[..., str] = _run) -> None:
    """Lose a random part of the packets that leave through an interface.

    `tc qdisc add ... netem loss` does the same, but many kernels come without netem. Here a classic
    BPF program puts a packet into class 1:2, a black hole, if a random number is below the limit.

    Args:
        run: runs the commands in the interface's namespace, such as `Host.run`.
    """
    limit = int(percent / 100 * 2**32)
    load_random, return_class = "32 0 0 4294963256", "6 0 0"  # the offset is SKF_AD_RANDOM
    keep, lost = f"{return_class} {0x10001}", f"{return_class} {0x10002}"
    program = (
        f"4,{load_random},53 1 0 {limit},{lost},{keep}"  # 53: skip one instruction if not below
    )
    for kind, rest in (
        ("qdisc", "root handle 1: htb default 1"),
        ("class", "parent 1: classid 1:1 htb rate 100gbit quantum 65536"),
        ("class", "parent 1: classid 1:2 htb rate 100gbit quantum 65536"),
        ("qdisc", "parent 1:2 blackhole"),
    ):
        run("tc", kind, "add", "dev", interface, *rest.split())
    bpf = "bpf", "bytecode", program, "flowid", "1:1"
    run("tc", "filter", "add", "dev", interface, "parent", "1:", *bpf)


def main(argv: list[str]) -> None:
    """Make the loopback of this new namespace lossy, and become the given command."""
    percent, *command = argv
    _run("ip", "link", "set", "lo", "up")
    lose(float(percent), "lo")
    os.environ["LABS_LOSSY"] = percent  # see harness.LOSSY
    os.execvp(command[0], command)


if __name__ == "__main__":
    main(sys.argv[1:])
