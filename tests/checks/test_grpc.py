"""The checks of labs 5 and 6 read students' messages and answers, and relay their calls."""

import contextlib
import gc
import weakref

import grpc
import pytest
from google.protobuf.message_factory import GetMessageClass

from labtools.author import Caller
from labtools.checks.lab05.answers import Result, ids_in, peers_in, replied, verdict
from labtools.common.ports import free_port
from labtools.harness.grpc_relay import Call, Relay, serve
from labtools.harness.protos import Services
from labtools.records.messages import fill, show, unfold
from labtools.rules.messages import agrees, build, numbers

PROTO = """syntax = "proto3";
message Ballot { int32 id = 1; int32 term = 2; }
message Reply { bool ok = 1; int32 term = 2; }
message Wrapped { Ballot ballot = 1; repeated Reply entries = 2; uint32 commit = 3; }
message Table { repeated int32 ids = 1; repeated string addresses = 2; }
message Outcome { enum Status { FAILURE = 0; } Status status = 1; bytes text = 2; }
service Raft { rpc Vote(Ballot) returns (Reply); }
"""


@pytest.mark.parametrize(
    ("text", "success", "ids"),
    [
        ("(True, 24)", True, [24]),
        ("(True, 24, '127.0.0.1:5001')", True, [24]),
        ("Key 22 is stored on node #24 at localhost:5001", True, [24]),
        ("False, Kazan is saved in node 24", False, [24]),
        ("Kazan doesn't exist", False, []),
        ("> ", None, []),
    ],
)
def test_a_result_is_read_in_any_words(text, success, ids):
    assert (verdict(text), ids_in(text)) == (success, ids)


@pytest.mark.parametrize(
    "text",
    [
        "Node id: 24\nFinger table:\n2:\t127.0.0.1:5003",
        "[(2, '127.0.0.1:5003')]",
        'id: 2\nip: "127.0.0.1"\nport: 5003',
        "127.0.0.1:5003 has the id 2",
    ],
)
def test_a_list_of_nodes_is_read_in_any_layout(text):
    assert peers_in(text) == [(2, 5003)]


@pytest.mark.parametrize("row", ["{id} {address}", "{address} {id}"])
@pytest.mark.parametrize("blank", [" ", "\n"])
def test_no_node_of_a_list_gets_the_id_of_the_next(row, blank):
    nodes = [(0, 5003), (16, 5004), (2, 5005)]
    rows = (row.format(id=i, address=f"127.0.0.1:{port}") for i, port in nodes)
    assert peers_in(blank.join(rows)) == nodes


@pytest.mark.parametrize(
    "error, success", [("NOT_FOUND", False), ("ALREADY_EXISTS: x", False), ("UNKNOWN", None)]
)
def test_a_node_may_refuse_with_a_status_but_not_with_an_exception(error, success):
    assert Result("False", Call(None, error=error)).success is success


def test_enums_and_bytes_are_read_as_words(services):
    outcome = fill(described(services, "Outcome"), ["some text"])
    assert unfold(outcome) == ["FAILURE", "some text"]


def test_the_term_is_found_wherever_a_message_has_it(services):
    (vote,) = services.methods
    ballot = build(vote.input_type, 7, 2)
    reply = build(vote.output_type, 7, True)
    assert (show(ballot), show(reply)) == ("id=2 term=7", "ok=True term=7")
    assert (numbers(ballot), numbers(reply), agrees(reply)) == ([7, 2], [7], True)


def described(services, name):
    return services.methods[0].input_type.file.message_types_by_name[name]


def test_term_and_id_may_be_a_message_of_their_own(services):
    request = build(described(services, "Wrapped"), 7, 2, 5)
    request.entries.add(term=6)
    assert (request.ballot.term, request.ballot.id, request.commit) == (7, 2, 5)
    assert numbers(request) == [7, 2, 5]


def test_ids_and_addresses_may_be_two_lists(services):
    table = GetMessageClass(described(services, "Table"))(
        ids=[2, 16], addresses=["127.0.0.1:5003", "127.0.0.1:5004"]
    )
    call = Call(services.methods[0], replies=[table])
    assert peers_in(replied(call)) == [(2, 5003), (16, 5004)]


def test_no_message_class_is_ever_collected_since_a_relay_s_thread_would_crash(tmp_path):
    nested = "message Outer { message Inner {} map<string, Inner> pairs = 1; }"
    (tmp_path / "raft.proto").write_text(PROTO + nested)
    outer = described(Services(tmp_path), "Outer")
    classes = [weakref.ref(GetMessageClass(kind)) for kind in (outer, *outer.nested_types)]
    del outer
    gc.collect()
    assert len(classes) == 3 and all(reference() for reference in classes)


def test_a_value_that_is_cut_short_ends_with_dots(services):
    table = GetMessageClass(described(services, "Table"))(ids=range(100), addresses=["a"])
    assert show(table).endswith("... addresses=['a']")


def test_a_mistake_in_a_proto_is_reported_with_its_line(tmp_path):
    (tmp_path / "raft.proto").write_text(PROTO.replace("bool", "boolean"))
    assert "raft.proto:3" in Services(tmp_path).complaint


@pytest.mark.slow
def test_a_relay_draws_what_it_passes_on_and_what_it_loses(scene, services):
    (vote,) = services.methods
    reply = build(vote.output_type, 7, True).SerializeToString()
    scene.services = services
    port = free_port()
    serve(scene, port, {vote: grpc.unary_unary_rpc_method_handler(lambda *_: reply)})
    relay = Relay(scene, free_port(), port, "a", "b")
    relay.loses_request = lambda call: call.request.term == 8
    with scene, contextlib.closing(Caller(f"127.0.0.1:{relay.port}")) as caller:
        assert caller.call(vote, 2, 7) == [True, 7]
        with pytest.raises(grpc.RpcError, match="UNAVAILABLE"):
            caller.call(vote, 2, 8)
    assert [(event.lane, event.text, event.lost) for event in scene.trace.events()] == [
        ("a", "Vote id=2 term=7", False),
        ("b", "Vote reply ok=True term=7", False),
        ("a", "Vote id=2 term=8", True),
    ]
