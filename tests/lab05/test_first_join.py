"""When a new node asks the registry again, and when it gives up."""

import asyncio
import math
from types import SimpleNamespace

import pytest

from labtools.catalog import ROOT
from labtools.common.ports import free_port
from labtools.common.waiting import pass_time
from tests.lab05.parts import membership
from tests.support.harness import VirtualTime, load

joining = load(ROOT / "lab05_chord/serving/joining.py")
BUSY = joining.TOO_BUSY
WAITS = f"{joining.WAITS_FOR_NODES}: 2 at host:3"
FULL = "the ring is full"


@pytest.mark.parametrize(
    "refusals, growth, problem, attempts",
    [
        ([BUSY, None, WAITS, ""], 0, "", 4),  # None: the call times out
        ([BUSY] * 20 + [""], 1, "", 21),
        ([WAITS] * 20, 0, WAITS, 5),
        ([FULL], 1, FULL, 1),
    ],
)
def test_a_node_asks_until_the_ring_stands_still(monkeypatch, refusals, growth, problem, attempts):
    clock = VirtualTime()
    asked = []

    async def count_nodes(link, timeout):
        return growth * len(asked)

    async def register():
        clock.sleep(14)
        asked.append(refusals[len(asked)])
        if asked[-1] is None:
            raise joining.Unreachable
        return SimpleNamespace(reason=asked[-1])

    monkeypatch.setattr(joining, "time", clock)
    monkeypatch.setattr(joining, "_RETRY_INTERVAL", 0)
    monkeypatch.setattr(joining, "_count_nodes", count_nodes)
    place = SimpleNamespace(told_to_leave=False)
    member = SimpleNamespace(place=place, registry="host:1", join=register)
    assert asyncio.run(joining.join(member, joining.Links(retire=None), 2.5)) == problem
    assert len(asked) == attempts


def test_the_manual_says_how_long_a_node_waits_for_silent_nodes():
    attempts = math.ceil(joining._STANDSTILL_TIMEOUT / membership.QUEUE_TIMEOUT)
    manual = " ".join((ROOT / "docs/labs/chord.md").read_text("utf-8").split())
    assert f"a new node waits {attempts * membership.QUEUE_TIMEOUT:g} s" in manual


SLOW_START = """
import sys, time
def delay(event, arguments):
    if event == "import" and arguments[0] == "serving.overload":
        time.sleep(10)
sys.addaudithook(delay)
"""


def test_a_node_whose_start_was_delayed_gives_the_registry_as_much_time(spawn, patched):
    registry = f"127.0.0.1:{free_port()}"
    node = spawn("lab05_chord/Node.py", registry, "127.0.0.1:0", env=patched(SLOW_START))
    node.expect("Node listens", 60)
    pass_time(3)
    spawn("lab05_chord/Registry.py", registry, 5)
    node.expect("assigned node_id=24")
