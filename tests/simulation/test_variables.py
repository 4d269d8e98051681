"""Which variables of a program are listed, and which line is named for a change."""

import textwrap

import pytest

from labtools.simulation.world.variables import Variables
from tests.simulation.simulated import started

CLASSES = """
import collections, dataclasses, enum, threading, time

class Role(enum.Enum):
    FOLLOWER = 1
    LEADER = 2

@dataclasses.dataclass
class Peer:
    next_index: int = 1

class Node:
    def __init__(self):
        self.role = Role.FOLLOWER
        self.log = []
        self.peers = [Peer()]
        self.lock = threading.Lock()
        self.myself = self

class Slotted:
    __slots__ = "term", "unset"

class Nosy:
    def __repr__(self):
        raise SystemExit
    def __getattr__(self, name):
        raise SystemExit

LIMIT = 5
TERM = 0
node = Node()
state = {"term": 0}
store = {"x": "1"}
slotted = Slotted()
slotted.term = 0
others = [Nosy()]
queue = collections.deque([1])
"""


@pytest.fixture
def changes(script):
    """Return a function that runs some lines; it returns the variables before, and the changes."""

    def changes(*lines):
        body = textwrap.indent("\n".join(["global TERM", *lines]), "    ")
        source = f"{CLASSES}\ndef work():\n{body}\ntime.sleep(1)\nwork()\ntime.sleep(9)\n"
        with started(*script(source)) as (world, process, terminal):
            variables = Variables(process)
            terminal.statement = lambda task, statement: variables.see(statement)
            world.scheduler.run(0.5)
            variables.update()
            before = variables.texts
            world.scheduler.run(2)
            found = [
                (name, new, world.program.text(statement) if statement else None)
                for name, _, new, statement in variables.update()
            ]
        assert not terminal.lines
        return before, found

    return changes


def test_data_is_listed_without_constants_locks_or_a_call_of_the_program_s_code(changes):
    before, found = changes("pass")
    assert not found
    assert before == {
        "node.role": "FOLLOWER",
        "node.log": "[]",
        "node.peers": "[(next_index=1)]",
        "state": "{'term': 0}",
        "store": "{'x': '1'}",
        "slotted.term": "0",
        "others": "[()]",
        "queue": "[1]",
    }


@pytest.mark.parametrize(
    ("name", "new", "lines"),
    [
        ("TERM", "1", ["TERM += 1"]),
        ("node.role", "LEADER", ["node.role = Role.LEADER"]),
        ("node.log", "[{1, 2}]", ["node.log.append({2, 1})"]),
        ("node.log", "[3]", ["log = node.log", "log.append(3)"]),
        ("node.peers", "[(next_index=2)]", ["peer = node.peers[0]", "peer.next_index = 2"]),
        ("state.term", "4", ["state['term'] = 4"]),
        ("store", "{'x': '2'}", ["key = 'x'", "store[key] = '2'"]),
        ("slotted.term", "5", ["slotted.term = 5"]),
        ("store", "{'x': '1', 2: <Event>}", ["store[2] = threading.Event()"]),
        ("TERM", "<int of 16610 bits>", ["TERM = 10**5000"]),
        ("queue", "[]", ["queue.popleft()"]),
    ],
)
def test_a_change_has_its_line(changes, name, new, lines):
    _, found = changes(*lines, "other = Peer()", "other.unrelated = 1")
    assert found == [(name, new, lines[-1])]


def test_each_change_within_a_step_is_listed_but_no_write_that_changes_nothing(changes):
    _, found = changes("TERM = None", "TERM = 2", "TERM = 1 + 1")
    assert found == [("TERM", "None", "TERM = None"), ("TERM", "2", "TERM = 2")]


def test_a_change_that_a_library_makes_has_no_line(changes):
    _, found = changes("import heapq", "heapq.heappush(node.log, {'term': 1})", "slotted.term = 0")
    assert found == [("node.log", "[{'term': 1}]", None)]


def test_variables_with_the_same_last_name_have_their_own_lines(changes):
    _, found = changes("state['term'] = 1", "other = slotted", "other.term = 2")
    assert found == [
        ("state.term", "1", "state['term'] = 1"),
        ("slotted.term", "2", "other.term = 2"),
    ]


def test_the_last_of_very_many_changes_are_put_together_without_a_line(changes):
    _, found = changes("for _ in range(99): TERM += 1", "TERM = max(TERM, 0)")
    assert found[0] == ("TERM", "1", "for _ in range(99): TERM += 1")
    assert found[-1] == ("TERM", "99", None)
