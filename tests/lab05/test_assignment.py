"""Lab 5: what the assignment asks for, in its order, on the real scripts of its example."""

import pytest

from labtools.common.waiting import wait_until
from tests.lab05.example import EXAMPLE, FINGERS
from tests.lab05.ring import Ring

JOINS = [
    "assigned node_id=24, successor_id=24, predecessor_id=24",
    "assigned node_id=26, successor_id=24, predecessor_id=24",
    "assigned node_id=2, successor_id=24, predecessor_id=26",
    "assigned node_id=16, successor_id=24, predecessor_id=2",
    "assigned node_id=31, successor_id=2, predecessor_id=26",
    "assigned node_id=25, successor_id=26, predecessor_id=24",
]


@pytest.fixture(scope="module")
def example(shared_spawn):
    return Ring(shared_spawn, 6)


@pytest.fixture(scope="module")
def ask(shared_spawn, example):
    """Connect one client to the node with an id, type commands, and return a line for each."""
    client = shared_spawn("lab05_chord/Client.py")

    def ask(id, *commands):
        client.send(f"connect 127.0.0.1:{example.node(id).port}")
        client.expect("^Connected to Node$")
        for command in commands:
            client.send(command)
        return [client.expect("^.+$")[0] for _ in commands]

    return ask


@pytest.fixture(scope="module")
def saved(ask):
    """The answers to three saves. Only the test of `remove` asks for Moscow."""
    texts = "Kazan a city on the Volga", '"Moscow" a text "with quotes"', "“Minsk” x"
    return ask(2, *(f"save {text}" for text in texts))


def listed(ring, ids):
    return [f"{id}: 127.0.0.1:{ring.node(id).port}" for id in ids]


# --- The ring ---


def test_the_registry_gives_the_nodes_the_ids_of_the_example(example):
    assert [node.id for node in example.nodes] == EXAMPLE


def test_each_node_joins_between_its_successor_and_its_predecessor(example):
    for node, line in zip(example.nodes, JOINS, strict=True):
        assert line in node.lines
        example.registry.expect(line)


def test_get_info_at_the_registry_lists_the_nodes_in_the_order_of_joining(example):
    assert example.ask("get_info") == listed(example, EXAMPLE)


def test_get_info_at_a_node_shows_its_finger_table(example):
    expected = {
        id: [f"Node id: {id}", "Finger table:", *listed(example, fingers)]
        for id, fingers in FINGERS.items()
    }
    wait_until(lambda: example.fingers() == expected, "the finger tables of the example")


# --- The keys ---


def test_save_stores_a_key_at_its_owner(saved):
    assert saved == [
        "True, Kazan is saved in node 24",
        "True, Moscow is saved in node 25",
        "True, Minsk is saved in node 16",
    ]


def test_a_key_is_saved_only_once(ask, saved):
    assert ask(2, "save Kazan again") == ["False, Kazan is already exist in node 24"]


@pytest.mark.parametrize("id", EXAMPLE)
def test_find_names_the_owner_through_any_node(ask, saved, id):
    assert ask(id, "find Kazan", "find Minsk") == [
        "True, Kazan is saved in node 24",
        "True, Minsk is saved in node 16",
    ]


def test_a_removed_key_is_gone(ask, saved):
    assert ask(31, "remove Moscow", "remove Moscow", "find Moscow") == [
        "True, Moscow is removed from node 25",
        "False, Moscow does not exist in node 25",
        "False, Moscow does not exist in node 25",
    ]
