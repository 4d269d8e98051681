"""A gRPC relay swaps the ports that a message names."""

from google.protobuf.json_format import MessageToDict, ParseDict
from google.protobuf.struct_pb2 import Struct
from google.protobuf.type_pb2 import Field, Type
from google.protobuf.wrappers_pb2 import StringValue

from labtools.harness.addresses import with_ports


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
