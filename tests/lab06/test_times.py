"""Lab 6, what drives the core, in virtual time: how long requests of clients wait."""

import asyncio

import pytest

from tests.lab06.driven import Driven
from tests.lab06.sim_servers.loop import Loop, World


def play(scene) -> None:
    """Play a scene with a leader, in virtual time."""

    async def run() -> None:
        node = Driven()
        node.lead()
        await scene(node)

    world = World(0)
    loop, tasks = Loop(world), []
    loop.call_soon(lambda: tasks.append(loop.create_task(run())))
    try:
        world.run(10.0)
        tasks[0].result()
    finally:
        loop.kill()


def write(node, *keys) -> None:
    for key in keys:
        node.loop.create_task(node.commit(key))


def test_a_command_waits_for_a_majority_for_2400_ms_and_a_read_for_1300_ms():
    async def scene(node):
        assert await node.commit("a") is None
        assert node.loop.time() == pytest.approx(2.4)
        assert not await node.waiting.confirm_read()
        assert node.loop.time() == pytest.approx(3.7)

    play(scene)


def test_a_batch_waits_4_ms_for_the_next_request_and_15_ms_in_all():
    async def scene(node):
        write(node, "0")
        await asyncio.sleep(0.001)
        write(node, *"123456789")  # while the first one is under way
        await asyncio.sleep(0.001)
        node.acknowledge_first()
        await asyncio.sleep(0.0039)
        assert node.sent == ["0"]
        await asyncio.sleep(0.0002)
        assert node.sent == [*"0123456789"]
        node.acknowledge_all()
        for key in "abcde":  # five of the nine clients that were answered
            write(node, key)
            await asyncio.sleep(0.003)
            assert node.sent == [*"0123456789"] or key == "e"
        await asyncio.sleep(0.0001)
        assert node.sent == [*"0123456789abcde"]

    play(scene)
