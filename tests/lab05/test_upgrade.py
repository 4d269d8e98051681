"""Lab 5 beside the scripts of the last release."""

from labtools.common.waiting import wait_until
from tests.lab05.ring import Ring, assert_all_found, load, save_some
from tests.support.releases import LATEST, unpacked


def test_a_ring_of_the_last_release_is_upgraded_one_process_at_a_time_and_loses_no_key(spawn, rpc):
    """The registry's turn comes in the middle, so that each release's registry has both nodes."""

    def wait_for_the_ring():
        wait_until(lambda: rpc.is_whole(ring), "all nodes to be in the ring and in sync")
        assert_all_found(rpc, ring, keys)

    def upgrade(node):
        ring.nodes.remove(node)
        node.interrupt()
        assert node.wait() == 0
        ring.join(node.port)
        wait_for_the_ring()

    release = unpacked(LATEST, "lab05_chord")
    ring = Ring(lambda script, *arguments: spawn(release / script, *arguments), 4)
    old_nodes = list(ring.nodes)
    keys = save_some(rpc, ring)
    ring.spawn = spawn
    with load(rpc, ring, clients=1) as (client,):
        for node in old_nodes[:2]:
            upgrade(node)
        ring.registry.kill()
        ring.start_registry()
        wait_for_the_ring()
        for node in old_nodes[2:]:
            upgrade(node)
    assert client.dictionary
