"""One server of a Raft cluster.

    python3 server.py 0

The algorithm is in core/raft.py, and serving/node.py drives it.
"""

import argparse
import asyncio
import os
import random
import sqlite3
import threading
import time
from concurrent.futures import ThreadPoolExecutor, wait
from functools import cache, partial
from pathlib import Path

import cli
from core.disk_guard import DiskGuard
from core.memory_guard import MemoryGuard
from core.raft import Raft
from core.timer import ELECTION_TIMEOUT_RANGE
from disk.data_dir import new_id
from disk.storage import Disk, Memory, StorageError
from network import rpc
from network.codec import messages, services
from network.config import add_config, members_of, parse_id
from network.link import SERVER_OPTIONS
from network.loopback import warn_of_loopback
from network.rpc import grpc
from raft_client.batches import serve_batches
from serving.announcements import Printer
from serving.client_service import RaftServicer
from serving.node import Node

FILES_INTERVAL = 0.5  # s between two checks that the files of --data-dir are still there
CHECKPOINT_TIMEOUT = 0.3  # s that a stop waits for the disk


async def serve(args: argparse.Namespace, printer: Printer) -> None:
    """Run the server; raise OSError or StorageError if it cannot."""
    host, port = args.members[args.id]
    addresses = {member: cli.join_address(*args.members[member]) for member in args.members}
    server = grpc.aio.server(options=SERVER_OPTIONS)
    port = rpc.bind(server, host, port)
    addresses[args.id] = cli.join_address(host, port)  # for clients, if config.conf has port 0
    store = Disk(args.data_dir, args.id, addresses) if args.data_dir else Memory()
    if isinstance(store, Disk) and store.warning:
        cli.complain(f"{args.data_dir}: {store.warning}")
    now = asyncio.get_running_loop().time()
    new_timeout = partial(random.uniform, *ELECTION_TIMEOUT_RANGE)
    saved = store.load()
    raft = Raft(args.id, addresses, new_timeout, now, saved)
    if args.data_dir:
        guard = DiskGuard(raft, saved.record, new_id(), cache(cli.complain))
    else:
        guard = MemoryGuard(raft, lambda: time.time_ns() // 1000, cli.complain)
    del saved  # This function never returns, and would keep the first log in memory.
    saver = ThreadPoolExecutor(1) if args.data_dir else None
    node = Node(raft, addresses, store.save, saver, printer.announce, guard)
    servicer = RaftServicer(node, addresses, printer)
    services.add_RaftServicer_to_server(servicer, server)
    serve_batches(server, servicer, messages.DESCRIPTOR)
    await server.start()
    cli.show(f"The server starts at {addresses[args.id]}")
    node.start()
    # In a thread, since a name may take long to resolve.
    threading.Thread(target=warn_of_loopback, args=(args.id, args.members), daemon=True).start()
    if isinstance(store, Disk):
        await look_after(store, saver, printer, raft)
    await server.wait_for_termination()


async def look_after(disk: Disk, saver: ThreadPoolExecutor, printer: Printer, raft: Raft) -> None:
    """End the process when its files are gone or overwritten, even if it has nothing to save.

    Meanwhile, shrink them after deletes. At a stop, save the commit index. Also empty the
    write-ahead log: it would spoil a backup that is copied over the database.
    """

    def save_and_end() -> None:
        # This blocks the event loop, so that no further save refills the write-ahead log.
        saver.submit(lambda: disk.save_commit(*raft.replica.last_place()))
        wait([saver.submit(disk.checkpoint)], CHECKPOINT_TIMEOUT)
        end(printer)

    def stop() -> None:
        cli.end_soon(0)
        loop.call_soon_threadsafe(save_and_end)  # The signal may have interrupted saver.submit().

    loop = asyncio.get_running_loop()
    cli.on_stop(stop)
    try:
        while True:
            await asyncio.sleep(FILES_INTERVAL)
            await asyncio.wrap_future(saver.submit(disk.shrink))
    except (OSError, sqlite3.Error, StorageError) as error:
        os._exit(cli.complain(f"cannot save: {error}"))


def end(printer: Printer) -> None:
    """End the process as kill -9 would: a cancelled call prints a traceback, and a save is slow."""
    printer.close()
    os._exit(0)


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = cli.parser("One server of a Raft cluster.", "0")
    parser.add_argument("id", type=parse_id, help="its id in config.conf, such as 0")
    add_config(parser)
    parser.add_argument(
        "--data-dir",
        metavar="DIR",
        type=Path,
        help="keep term, vote and log there, so that they outlive the process (default: nowhere)",
    )
    cli.add_verbose(parser, "each command, change of state, and server that is lost or regained")
    args = parser.parse_args(argv)
    args.members = members_of(parser, args.config)
    if args.id not in args.members:
        parser.error(f"{args.config} has no server with the id {args.id}")
    return args


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    cli.start_log(args.verbose)
    cli.allow_open_files()
    printer = Printer()
    cli.on_stop(partial(end, printer))
    try:
        asyncio.run(serve(args, printer))
    except OSError as error:
        return cli.complain(str(error))
    except StorageError as error:
        return cli.complain(f"{args.data_dir}: {error}")
    finally:
        printer.close()
    return 0


if __name__ == "__main__":
    cli.run(main)
