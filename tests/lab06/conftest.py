"""Fixtures of the tests of lab 6."""

import asyncio
import contextlib
import copy
from functools import partial

import pytest

from tests.lab06.cluster import LONG, Cluster
from tests.lab06.driven import Driven
from tests.lab06.page import watch
from tests.support.relays import TcpRelay


@pytest.fixture
def start(spawn, tmp_path):
    """Start a cluster: `start(3)`, or `start(3, timeouts=ASSIGNED)` to test its timing."""
    return partial(Cluster, spawn, tmp_path, timeouts=LONG)


@pytest.fixture(scope="module")
def running_three(shared_spawn, tmp_path_factory):
    cluster = Cluster(shared_spawn, tmp_path_factory.mktemp("three"), 3, timeouts=LONG)
    cluster.roles()
    return cluster


@pytest.fixture
def three(running_three):
    """A cluster for the tests of a file that kill no server and have keys of their own."""
    yield running_three
    for server in running_three.servers:
        server.resume()


def start_one(spawn, make_folder):
    cluster = Cluster(spawn, make_folder("one"), 1)
    cluster.leader()
    return cluster


@pytest.fixture
def one(shared, spawn, tmp_path_factory):
    """One server, which leads, for the tests that leave it so and have keys of their own."""
    cluster = copy.copy(shared(start_one, tmp_path_factory.mktemp))
    cluster.spawn = spawn  # its clients end with the test
    return cluster


@pytest.fixture
def relay():
    with contextlib.ExitStack() as relays:
        yield lambda port: relays.enter_context(TcpRelay(port))


@pytest.fixture
def play():
    """Play a scene with a leader; `write` and `read` begin with requests and return their tasks."""

    async def run(scene, leads, arguments) -> None:
        node, tasks = Driven(**arguments), []
        if leads:
            node.lead()

        def begin(*requests) -> list[asyncio.Task]:
            tasks.extend(map(asyncio.create_task, requests))
            return tasks[-len(requests) :]

        confirm = node.waiting.confirm_read
        node.write = lambda *keys: begin(*map(node.commit, keys))
        node.read = lambda count: begin(*(confirm() for _ in range(count)))
        try:
            await scene(node)
        finally:
            tasks.extend(node._tasks)
            await asyncio.sleep(0)  # each begins: what is never awaited is an error
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    return lambda scene, leads=True, **arguments: asyncio.run(run(scene, leads, arguments))


@pytest.fixture
def with_page(spawn, start):
    """Start a cluster and its watch.py; return both, and the page's port."""

    def start_both(size=3, **options):
        cluster = start(size, **options)
        return cluster, *watch(spawn, cluster.folders[0], timeouts=cluster.timeouts)

    return start_both
