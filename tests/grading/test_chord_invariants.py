"""The invariants of lab 5 in release 1.2.0, on written histories, and the swapping of ports."""

import itertools

import pytest
from google.protobuf.json_format import MessageToDict, ParseDict
from google.protobuf.struct_pb2 import ListValue, Struct
from google.protobuf.type_pb2 import Field, Type
from google.protobuf.wrappers_pb2 import StringValue

from labtools.author import Call, History
from labtools.compat.chord import invariants, routes
from labtools.compat.chord.records import Change, Layout, Operation
from labtools.grading.harness.addresses import with_ports

IDS = 2, 16, 24, 26
ID_BY_LANE = {f"n{node}": node for node in IDS}
ID_BY_PORT = {13000 + node: node for node in IDS}
RING = Layout(5, ID_BY_LANE, ID_BY_PORT)
RULES = (
    invariants.one_dictionary,
    invariants.keys_survive_a_join,
    invariants.keys_survive_a_leave,
    invariants.removed_keys_stay_away,
    invariants.refused_saves_change_nothing,
    routes.no_request_loops,
    routes.requests_follow_fingers,
)
WORDS = map("".join, itertools.product("bcdfgh", repeat=3))
KEY, OTHER = itertools.islice((word for word in WORDS if RING.owner(word) == 16), 2)


def op(kind, success, time, text="", key=KEY, at=16, took=0.1, **more):
    return Operation(kind, key, RING, time, time + took, success, text, receiver=f"n{at}", **more)


def call(sender, receiver, time, request, reply="", ended=0.05):
    is_list = isinstance(request, list)
    message = ParseDict(request, ListValue()) if is_list else StringValue(value=request)
    times = {"answered": time + ended, "returned": time + ended}
    lanes = {"sender": f"n{sender}", "receiver": f"n{receiver}"}
    return Call(None, time, [message], [StringValue(value=reply)], done=True, **times, **lanes)


def routed(*nodes, **more):
    hops = [call(*hop, 9 + k / 1000, KEY) for k, hop in enumerate(itertools.pairwise(nodes))]
    return [op("save", True, 9, at=nodes[0], calls=hops, **more), *hops]


def broken(*records):
    history = History(records)
    return [rule.__name__ for rule in RULES if rule(history)]


SAVE = op("save", True, 0, "one")
REMOVE = op("remove", True, 1)
JOIN = Change(True, 16, 2, 3)
LEAVE = Change(False, 8, 2, 3)


@pytest.mark.parametrize(
    "records",
    [
        [SAVE, op("get", True, 1, "True 16 one"), op("remove", True, 2), op("find", False, 3)],
        [op("save", True, 0, took=2), op("find", False, 1), op("find", True, 1.5)],
        [op("save", None, 0), op("find", False, 1), op("find", True, 2)],  # it came late
        [SAVE, op("remove", None, 1), op("find", True, 2)],  # it was lost
        [op("save", False, 0), op("find", False, 1)],
        [SAVE, op("find", False, 1, is_steady=False)],
        [op("save", True, 0, is_steady=False), JOIN, op("find", False, 4)],
        [SAVE, op("find", False, 1, is_certain=False)],
        routed(24, 16),
        routed(24, 2, 16),
        routed(24, 26, 2, 16, is_steady=False),
        routed(24, 26, 2, 16, has_right_tables=False),
        routed(24, 26, 2, 16, took=1),  # a slow finger may have been taken for dead
        routed(24, 26),  # another hash function
        [op("find", False, 0, calls=[call(24, 2, 0, "", "a:13026")]), *routed(24, 26, 16)],  # told
    ],
)
def test_what_proves_nothing_is_no_violation(records):
    assert broken(*records) == []


@pytest.mark.parametrize(
    "records, rule",
    [
        ([op("find", True, 0)], "one_dictionary"),
        ([SAVE, op("save", True, 0.05, "two")], "one_dictionary"),
        ([SAVE, op("get", True, 1, "True 16 two")], "one_dictionary"),
        ([SAVE, REMOVE, op("find", True, 1.5), LEAVE, op("find", True, 4)], "one_dictionary"),
        ([SAVE, JOIN, op("find", True, 4), op("find", False, 5, at=2)], "one_dictionary"),
        ([SAVE, JOIN, op("find", False, 4)], "keys_survive_a_join"),
        ([SAVE, LEAVE, op("get", True, 4, "True 16")], "keys_survive_a_leave"),
        ([SAVE, REMOVE, LEAVE, op("find", True, 4)], "removed_keys_stay_away"),
        (routed(24, 26, 2, 16), "requests_follow_fingers"),
        (routed(26, 24, 2, 26, 24), "no_request_loops"),
    ],
)
def test_a_fault_breaks_one_rule(records, rule):
    assert broken(*records) == [rule]


@pytest.mark.parametrize(
    "sent, rules",
    [
        ([KEY, "one", OTHER, "two"], []),
        ([[KEY, OTHER], ["one", "two"]], []),
        (["a blob that cannot be read"], []),
        ([KEY, "two", OTHER, "one"], ["keys_survive_a_leave"]),
        ([KEY, "", OTHER, "two"], ["keys_survive_a_leave"]),
        ([KEY, "three", OTHER, "two"], ["refused_saves_change_nothing"]),
    ],
)
def test_without_get_the_texts_are_read_in_the_handoff(sent, rules):
    saves = SAVE, op("save", True, 0, "two", OTHER), op("save", False, 1, "three")
    finds = op("find", True, 4), op("find", True, 4, key=OTHER)
    assert broken(*saves, LEAVE, call(2, 16, 2.5, sent), *finds) == rules


def test_a_loop_is_named_and_drawn_with_its_calls():
    operation, *hops = routed(24, 16, 2, 24, 16, 2)
    found = routes.no_request_loops(History([operation, *hops]))
    assert found.seen == "the request went in a loop through the nodes 24, 16, 2, 24"
    assert (found.picture.hops, found.picture.key) == ([24, 16, 2, 24], RING.key_id(KEY))
    assert found.evidence == [operation, *hops[:3]]


def test_a_retry_is_not_shown_as_a_loop():
    hops = [call(24, 16, time, KEY) for time in (1, 2)]
    assert op("find", None, 0, at=24, calls=hops).route == [24, 16]


def swap(number):
    return {13001: 14001}.get(number, number)


def test_ports_are_swapped_in_numbers_texts_lists_and_maps():
    message = Type(name="a:13001", oneofs=["13001", "113001"], fields=[Field(number=13001)])
    wanted = Type(name="a:14001", oneofs=["14001", "113001"], fields=[Field(number=14001)])
    assert with_ports(message, swap) == wanted
    assert message.name == "a:13001"
    table = ParseDict({"a:13001": "b:13001"}, Struct())
    assert MessageToDict(with_ports(table, swap)) == {"a:14001": "b:14001"}


def test_a_message_without_ports_goes_on_as_it_is():
    message = StringValue(value="00042 and 13002")
    assert with_ports(message, swap) is message
