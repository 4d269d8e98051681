"""Run the labs on localhost and show what they do: labs demo, or labs demo 1 3

Prints each command and what its process prints, checks that, and ends with one line for each lab.
Exit status 0 means that every check has passed.
"""

import argparse
import hashlib
import os
import random
import re
import signal
import sys
import tarfile
import tempfile
import time
from pathlib import Path

from labtools.common import arguments, system
from labtools.common.ports import free_port
from labtools.common.processes import Script, spawning
from labtools.common.relay import UdpRelay
from labtools.common.waiting import Failure, wait_until
from labtools.demo.stage import Stage, check


def lab1(stage: Stage) -> str:
    """Upload a file through a network that loses, doubles and reorders."""
    source = stage.folder / "library.tar"
    with tarfile.open(source, "w") as archive:
        for path in sorted(Path(random.__file__).parent.glob("*.py")):
            archive.add(path, path.name)
    size = source.stat().st_size
    target = stage.folder / "server"
    target.mkdir()
    port = stage.start("server", "server.py", 0, "--dir", target, "--buf-size", 32000).port()
    stage.show()
    with UdpRelay(port, loss=0.03, duplicate=0.1, reorder=0.1, seed=1) as relay:
        print(f"\n(between them, on port {relay.port}: 3 % lost, 10 % doubled, 10 % reordered)")
        stage.start("client", "client.py", f"localhost:{relay.port}", source, "copy.tar")
        stage.finish("client")
    sent, received = (sha256(path) for path in (source, target / "copy.tar"))
    print(f"    sent     {sent}\n    received {received}")
    check(sent == received, f"all {size} bytes have arrived unchanged")
    stage.interrupt("server")
    return f"{size} bytes arrived unchanged through a bad network"


def sha256(path: Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()


def lab2(stage: Stage) -> str:
    """Serve two clients at once."""
    server = stage.start("server", "server.py", 0)
    port = server.port()
    clients = [stage.start(name, "client.py", f"127.0.0.1:{port}") for name in ("one", "two")]
    for name in ("one", "two"):
        stage.finish(name)
    first, second = (client.lines[1:-1] for client in clients)
    check(first == second and len(first) == 12, "both have the same twelve answers")
    check(sum(line.endswith(" is prime") for line in first) == 9, "nine of them are prime")
    stage.interrupt("server")
    check(server.lines[-1] == "Done", "every worker thread has been joined")
    return "two clients at once got twelve right answers each"


def lab3(stage: Stage) -> str:
    """Start the clients first, then the workers, and the server last."""
    ports = [free_port() for _ in range(4)]
    clients = [stage.start(name, "client.py", *ports[:2]) for name in ("ann", "bob")]
    stage.start("prime", "prime.py", *ports[2:])
    stage.start("gcd", "gcd.py", *ports[2:])
    stage.start("server", "server.py", *ports)
    for name in ("prime", "gcd"):  # a client waits only 3 s for a server, and a start may be slower
        stage.expect(name, "^Ready")
    stage.ask("ann", "isprime 15492781", "15492781 is prime")  # bob may not be connected yet
    for name, line, answer in (
        ("bob", "gcd 1071 462", "gcd for 1071 462 is 21"),
        ("ann", "isprime 15492810", "15492810 is not prime"),
        ("bob", "isprime seven", "isprime seven : expected"),
    ):
        stage.type(name, line)
        for client in clients:
            client.expect(answer)
    stage.ask("ann", "foo bar", "foo bar: no worker takes such a line")
    check("foo bar" not in clients[1].out, "both see all answers, and only ann sees that refusal")
    for client in clients:
        client.close_stdin()
    for name in ("ann", "bob"):
        stage.finish(name)
    for name in ("prime", "gcd", "server"):
        stage.interrupt(name)
    return "nothing was lost although the clients came first and the server last"


def lab4(stage: Stage) -> str:
    """Make unary calls and a stream."""
    port = stage.start("server", "server.py", 0).port()
    client = stage.start("client", "client.py", f"127.0.0.1:{port}")
    for line, answer in (
        ("reverse Hello there!", '"!ereht olleH"'),
        ("split Hello there!", 'parts: "there!"'),
        ("isprime 2 10 5555 14567", "14567 is not prime"),
        ("isprime 9223372036854775783", "9223372036854775783 is prime"),
        ("exit", "Shutting down"),
    ):
        stage.ask("client", line, answer)
    stage.finish("client")
    check(client.err == "", "the client has reported no error")
    stage.interrupt("server")
    return "unary calls and a stream were answered"


def lab5(stage: Stage) -> str:
    """Start the assignment's ring of six nodes, kill one, and find its key again."""
    registry = f"127.0.0.1:{free_port()}"
    stage.start("registry", "Registry.py", registry, 5)
    stage.expect("registry", "Registry listens on")
    nodes = {id: f"127.0.0.1:{free_port()}" for id in (24, 26, 2, 16, 31, 25)}
    for id, address in nodes.items():
        stage.start(f"node {id}", "Node.py", registry, address)
        stage.expect(f"node {id}", f"assigned node_id={id}, ")
    stage.start("client", "Client.py")
    for line, answer in (
        (f"connect {registry}", "Connected to Registry"),
        ("get_info", f"25: {nodes[25]}"),
        (f"connect {nodes[2]}", "Connected to Node"),
        ("save Kazan a city on the Volga", "True, Kazan is saved in node 24"),
        ("save Moscow a city on the Moskva", "True, Moscow is saved in node 25"),
        (f"connect {nodes[31]}", "Connected to Node"),
        ("find Kazan", "True, Kazan is saved in node 24"),
        ("remove Moscow", "True, Moscow is removed from node 25"),
        ("find Moscow", "False, Moscow does not exist in node 25"),
    ):
        stage.ask("client", line, answer)
    print("\nkill -9 of node 24, which stores Kazan")
    stage.scripts["node 24"].kill()
    begun = time.monotonic()
    stage.ask("client", "find Kazan", "True, Kazan is saved in node 25")
    seconds = time.monotonic() - begun
    check(seconds < 5, f"Kazan was found {seconds:.1f} s after its node was killed")
    stage.ask("client", "get Kazan", "a city on the Volga")
    stage.type("client", "quit")
    stage.finish("client")
    for id in (26, 2, 16, 31, 25):
        stage.interrupt(f"node {id}")
    stage.interrupt("registry")
    return f"a key was found {seconds:.1f} s after its node was killed"


def lab6(stage: Stage) -> str:
    """Start five servers, set a value, kill the leader, and read the value again."""
    ports = [free_port() for _ in range(5)]
    config = stage.folder / "config.conf"
    config.write_text("".join(f"{n} 127.0.0.1 {port}\n" for n, port in enumerate(ports)))
    print(f"\n{config}:\n{config.read_text()}", end="")

    def start(name: str, n: int) -> Script:
        options = "--config", config, "--data-dir", stage.folder / f"data{n}"
        return stage.start(name, "server.py", n, *options)

    servers = [start(f"server{n}", n) for n in range(5)]
    for n in range(5):
        stage.expect(f"server{n}", "The server starts")

    def leader(after: int) -> tuple[int, int]:
        """Wait for a leader of a later term; return (term, number of the server)."""

        def latest() -> tuple[int, int] | None:
            led = [(int(term), n) for n, server in enumerate(servers)
                   for term in re.findall(r"I am a leader\. Term: (\d+)", server.out)]  # fmt: skip
            return max((each for each in led if each[0] > after), default=None)

        return wait_until(latest, "a leader")

    def ask(line: str, wanted: str) -> None:
        """Type a line until the answer is the wanted one: an election may be under way."""
        for _ in range(20):
            stage.type("client", line)
            answer = stage.expect("client", "^.+$")[0]
            if re.fullmatch(wanted, answer):
                return
            time.sleep(0.3)  # the longest election timeout
        raise Failure(f"{line}: {answer}")

    _, first = leader(after=0)
    stage.start("client", "client.py")
    stage.expect("client", "The client starts")
    stage.type("client", f"connect 127.0.0.1:{ports[(first + 1) % 5]}")
    ask("getleader", r"\d 127\.0\.0\.1:\d+")
    ask("setval city Kazan", "True")

    term, first = leader(after=0)
    print(f"\n$ kill -9 {servers[first].pid}        # server{first}, the leader")
    begun = time.monotonic()
    servers[first].kill()
    _, second = leader(after=term)
    elapsed = round((time.monotonic() - begun) * 1000)
    stage.show()
    check(second != first, f"server{second} leads after {elapsed} ms")
    stage.type("client", f"connect 127.0.0.1:{ports[second]}")
    ask("getval city", "Kazan")
    stage.type("client", "quit")
    stage.finish("client")

    start("again", first)
    stage.expect("again", r"I am a follower\. Term: \d+")
    for name in [*(f"server{n}" for n in range(5) if n != first), "again"]:
        stage.interrupt(name)
    return f"a new leader {elapsed} ms after kill -9 of the old one, and the value still there"


LABS = {
    1: ("lab01_udp", lab1),
    2: ("lab02_tcp_threads", lab2),
    3: ("lab03_zmq", lab3),
    4: ("lab04_grpc", lab4),
    5: ("lab05_chord", lab5),
    6: ("lab06_raft", lab6),
}


def run(number: int) -> tuple[bool, str]:
    """Run one lab; return whether it held and a line about it."""
    lab, scenario = LABS[number]
    print(f"\n=== Lab {number}: {scenario.__doc__}")
    begun = time.monotonic()
    with tempfile.TemporaryDirectory() as folder, spawning() as spawn:
        stage = Stage(lab, spawn, Path(folder))
        try:
            result = scenario(stage)
        except Failure as failure:
            stage.show()
            print(f"    FAILED: {failure}")
            return False, str(failure).splitlines()[0]
    return True, f"{result} ({time.monotonic() - begun:.1f} s)"


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = arguments.Parser("demo", "Run the labs on localhost and show what they do.", "1 3")
    parser.add_argument("labs", nargs="*", type=int, metavar="lab", help="by default all of them")
    args = parser.parse_args(argv)
    for number in args.labs:
        if number not in LABS:
            parser.error(f"there is no lab {number}, only {', '.join(map(str, LABS))}")
    return args


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    system.on_stop(signal.default_int_handler)
    system.use_utf8()
    if hasattr(sys.stdout, "reconfigure"):  # The console of an editor such as IDLE lacks it.
        sys.stdout.reconfigure(line_buffering=True)
    results = {}
    try:
        for number in args.labs or LABS:
            results[number] = run(number)
        print()
        for number, (held, line) in results.items():
            print(f"lab {number}: {'ok' if held else 'FAILED'}: {line}")
        return 0 if all(held for held, _ in results.values()) else 1
    except KeyboardInterrupt:
        return 130
    except BrokenPipeError:  # as after `labs demo | head`
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
        return 1
