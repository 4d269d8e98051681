"""Run a Chord ring, a Raft cluster, or both with their live pages: labs ring, cluster or watch

Prints each line of a script after the script's name. Ctrl-C ends all scripts, the registry last;
each further Ctrl-C goes to those that still run. When a script ends by itself, the others go on,
unless it was still starting. Exit status 0: Ctrl-C has ended all scripts, each with exit status 0.

With a lab's folder, ring and cluster run a student's scripts instead of the full solutions.
With --watch they show them on a page: see live/.
"""

import argparse
import contextlib
import functools
import queue
import signal
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from labtools.catalog import HAS_SOLUTIONS, ROOT
from labtools.common import system
from labtools.common.arguments import Parser
from labtools.launcher.children import Child, Command, StudentChild, Work, show
from labtools.watching.ports import PAGES
lazy from labtools import lab_folder
lazy from labtools.launcher import rehearsal
lazy from labtools.launcher.live import chord, raft, session
lazy from labtools.sandbox.plain import copy_work

SIGNAL_INTERVAL = 0.1  # s between two chances for a signal handler to run
DEFAULT_M = 5  # bits of an id in the ring
LARGEST_M = 32
DEFAULT_PORTS = {"ring": 5000, "cluster": 50000, "watch": 5000}
WATCHED_SERVERS = 3
_SAME_REQUEST = 0.5  # s within which two signals are one request, as when a wrapper passes one on


class _StopRequests:
    """Puts None into `events` for the first stop signal, and for each deliberate Ctrl-C after it.

    A further request cuts a node's handoff short, and a closed window sends several signals.
    """

    def __init__(self, events: queue.SimpleQueue) -> None:
        self._events = events
        self._last: float | None = None

    def handle(self, signum: int, frame: object) -> None:
        now = time.monotonic()
        is_key = signal.Signals(signum).name in ("SIGINT", "SIGBREAK")
        if self._last is None or (is_key and now - self._last > _SAME_REQUEST):
            self._last = now
            self._events.put(None)


def run(commands: list[Command], work: Work | None = None) -> int:
    """Start the scripts one after another and wait for a stop signal; return the exit status."""
    events: queue.SimpleQueue[Child | None] = queue.SimpleQueue()
    system.on_stop(_StopRequests(events).handle)
    start: Callable[..., Child] = functools.partial(StudentChild, work=work) if work else Child
    children, waiting = [start(commands[0], events)], commands[1:]
    try:
        while child := next_event(events):  # None is a stop signal
            if child.status is not None and not child.is_ready:
                show("all", f"{child.name} ended during its start; stopping all programs")
                break
            if all(each.status is not None for each in children):
                break
            if waiting and children[-1].is_ready:
                children.append(start(waiting.pop(0), events))
    finally:  # also if the system starts no more processes
        for each in children:
            system.resume(each.process)  # a node that leaves needs the others
        if work:
            _end_in_turn(children, events)
        # The registry last: nodes cannot leave the ring without it.
        end([each for each in children if each.name != "registry"], events)
        end([each for each in children if each.name == "registry"], events)
    show("all", "ended")
    return int(child is not None or any(each.is_interrupted and each.status for each in children))


def next_event(events: queue.SimpleQueue) -> Child | None:
    """Wait for an event, in short steps: on Windows no signal interrupts a wait."""
    while True:
        with contextlib.suppress(queue.Empty):
            return events.get(timeout=SIGNAL_INTERVAL)


def end(children: list[Child], events: queue.SimpleQueue) -> None:
    """Interrupt these children, again at each further stop signal, until all have ended."""
    signalled = True
    while running := [child for child in children if child.status is None]:
        if signalled:
            for child in running:
                child.interrupt()
        signalled = next_event(events) is None


def _end_in_turn(children: list[StudentChild], events: queue.SimpleQueue) -> None:
    """End a student's scripts, the last one first: the task lets only one node leave at a time.

    A further stop signal kills them all.
    """
    for child in reversed(children):
        child.interrupt()
        while child.status is None:
            if next_event(events) is None:
                for each in children:
                    each.kill()


def ring(port: int, count: int, m: int) -> list[Command]:
    """Return the commands of a registry and its nodes."""
    registry, *nodes = (f"127.0.0.1:{port + n}" for n in range(count + 1))
    return [
        ("registry", "lab05_chord/Registry.py", [registry, m]),
        *(
            (f"node {address[10:]}", "lab05_chord/Node.py", [registry, address])
            for address in nodes
        ),
    ]


def cluster(port: int, count: int, config: Path) -> list[Command]:
    """Write a config.conf; return the commands of its servers."""
    config.write_text("".join(f"{n} 127.0.0.1 {port + n}\n" for n in range(count)))
    script = "lab06_raft/server.py"
    return [(f"server {n}", script, [n, "--config", config]) for n in range(count)]


def commands(args: argparse.Namespace, folder: Path) -> list[Command]:
    """Return the commands to start; config.conf goes into the folder."""
    port, config = args.port or DEFAULT_PORTS[args.what], folder / "config.conf"
    if args.what == "ring":
        return ring(port, args.n, args.m)
    if args.what == "cluster":
        return cluster(port, args.n, config)
    servers, pages = DEFAULT_PORTS["cluster"], PAGES
    if args.port:
        servers = port + args.n + 1
        pages = servers + WATCHED_SERVERS
    return [
        *ring(port, args.n, args.m),
        *cluster(servers, WATCHED_SERVERS, config),
        ("ring page", "lab05_chord/watch.py", [f"127.0.0.1:{port}", "--port", pages]),
        ("raft page", "lab06_raft/watch.py", ["--config", config, "--port", pages + 1]),
    ]


def _run_folder(args: argparse.Namespace, spare: Path) -> int:
    """Run a student's scripts, or watch any; `spare` takes the copies of their folder."""
    port = args.port or DEFAULT_PORTS[args.what]
    try:
        if args.watch:
            return _watch(args, spare, port)
        if args.what == "ring":
            found, work = rehearsal.ring(args.folder, spare, port, args.n, args.m)
        else:
            found, work = rehearsal.cluster(args.folder, spare, port, args.n, args.is_sized)
    except (lab_folder.NotRunnable, OSError) as error:
        print(f"labs {args.what}: {error}", file=sys.stderr)
        return 2
    return run(found, work)


def _watch(args: argparse.Namespace, spare: Path, port: int) -> int:
    full = "lab05_chord" if args.what == "ring" else "lab06_raft"
    folder = args.folder or spare / full
    if not args.folder:
        copy_work(ROOT / full, folder)  # It gets stubs, even if the installation is read-only.
    if args.what == "ring":
        trial = rehearsal.try_ring(folder, spare, port, args.n)
        return session.serve(
            trial, functools.partial(chord.Chord, m=args.m), 0 if args.port else PAGES
        )
    trial = rehearsal.try_cluster(folder, spare, port, args.n, args.is_sized)
    return session.serve(trial, raft.Raft, 0 if args.port else PAGES + 1)


_BITS_HELP = "bits of a node's id (default: %(default)s)"
_WATCH_HELP = "show all calls on a page, with buttons for faults"
_FOLDER_DEFAULT = "default: the full solution" if HAS_SOLUTIONS else "required"


def _add_ring(subparsers: argparse._SubParsersAction) -> None:
    parser = subparsers.add_parser(
        "ring",
        command="ring",
        description="Run a Chord ring in one terminal: a registry and its nodes. Ctrl-C ends them.",
        example="lab5 -n 6 -m 5",
    )
    parser.add_argument("folder", nargs="?", type=Path, help=f"your own lab 5 ({_FOLDER_DEFAULT})")
    parser.add_argument("-n", type=int, help="number of nodes (default: 6)")
    parser.add_argument("-m", type=int, default=DEFAULT_M, help=_BITS_HELP)
    parser.add_argument(
        "--port",
        type=int,
        help="port of the registry; the nodes have the ports after it (default: 5000)",
    )
    parser.add_argument("--watch", action="store_true", help=_WATCH_HELP)


def _add_cluster(subparsers: argparse._SubParsersAction) -> None:
    parser = subparsers.add_parser(
        "cluster",
        command="cluster",
        description="Run the servers of a Raft cluster in one terminal. Ctrl-C ends them. If your "
        "folder has a config.conf, it sets their number and ports, unless you give -n or --port.",
        example="lab6 -n 5",
    )
    parser.add_argument("folder", nargs="?", type=Path, help=f"your own lab 6 ({_FOLDER_DEFAULT})")
    parser.add_argument("-n", type=int, help="number of servers (default: 3)")
    parser.add_argument(
        "--port",
        type=int,
        help="port of server 0; the others have the ports after it (default: 50000)",
    )
    parser.add_argument("--watch", action="store_true", help=_WATCH_HELP)


def _add_watch(subparsers: argparse._SubParsersAction) -> None:
    parser = subparsers.add_parser(
        "watch",
        command="watch",
        description="Run the full solutions of a Chord ring and of a Raft cluster of "
        f"{WATCHED_SERVERS} servers in one terminal, each with its live page. Ctrl-C ends them.",
        example="-n 6 -m 5",
    )
    # A folder is a likely mistake here, so its error names the commands that take one.
    parser.add_argument("folder", nargs="?", help=argparse.SUPPRESS)
    parser.add_argument("-n", type=int, help="number of nodes in the ring (default: 6)")
    parser.add_argument("-m", type=int, default=DEFAULT_M, help=_BITS_HELP)
    parser.add_argument(
        "--port",
        type=int,
        help="port of the registry; the nodes, servers and pages have the ports after it "
        "(default: the ring from 5000, the cluster from 50000, the pages at "
        f"{PAGES} and {PAGES + 1})",
    )
    parser.set_defaults(watch=False)


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    labs_parser = Parser("", "Run a Chord ring, a Raft cluster, or both.", "ring -n 6 -m 5")
    subparsers = labs_parser.add_subparsers(dest="what", required=True)
    _add_ring(subparsers)
    _add_cluster(subparsers)
    _add_watch(subparsers)
    args = labs_parser.parse_args(argv)
    parser = subparsers.choices[args.what]
    if args.what == "watch" and args.folder:
        parser.error(
            "the live pages need the full solutions; ring and cluster take your folder, and --watch"
        )
    if not args.folder and not HAS_SOLUTIONS:
        example = "lab5" if args.what == "ring" else "lab6"
        parser.error(f"name the folder with your programs, such as {example}")
    args.is_sized = args.n is not None or args.port is not None
    is_ring = args.what != "cluster"
    args.n = (6 if is_ring else 3) if args.n is None else args.n
    if is_ring and not 1 <= args.m <= LARGEST_M:
        parser.error(f"-m: from 1 to {LARGEST_M}, not {args.m}")
    if args.n < 1 or (is_ring and args.n > 2**args.m):
        parser.error(f"-n: {args.n} are too {'few' if args.n < 1 else 'many for -m'}")
    highest = 65535 - args.n - (WATCHED_SERVERS + 2 if args.what == "watch" else 0)
    if args.port is not None and not 1 <= args.port <= highest:
        parser.error(f"--port: from 1 to {highest}, not {args.port}")
    return args


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    with tempfile.TemporaryDirectory() as folder:
        if not args.folder and not args.watch:
            return run(commands(args, Path(folder)))
        try:
            return _run_folder(args, Path(folder))
        except KeyboardInterrupt:
            return 0
