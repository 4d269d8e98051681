"""Everything that the checks of a lab need. Start with `Lab`, `check` and `Scene`.

docs/teachers/authoring.md builds a lab step by step, and then sorts these names by purpose.
HOST is "127.0.0.1". A lane is a column of the sequence diagram in a report, and GRADER is the
grader's own lane. `can_be_ordered` explains FOREVER and IMPOSSIBLE.
"""

from labtools.common.waiting import pass_time
from labtools.datatypes.files import sources
from labtools.harness.calls import Caller
from labtools.harness.cluster import Cluster
from labtools.harness.cluster_client import ClusterClient
from labtools.harness.grpc_peer import GrpcPeer
from labtools.harness.grpc_relay import Relay as GrpcRelay
from labtools.harness.grpc_relay import await_server
from labtools.harness.grpc_relay import serve as serve_rpcs
from labtools.harness.grpc_server import GrpcServer
from labtools.harness.lab import Lab, Signs, Variation, check, scenario_of
from labtools.harness.network import Fault
from labtools.harness.pictures import Box, RingPicture, RowsPicture
from labtools.harness.ports import listening_ports
from labtools.harness.program import HOST, Program
from labtools.harness.protos import status_of
from labtools.harness.scenarios import each_row, relying_on, setting_up
from labtools.harness.scene import Scene
from labtools.harness.steps import Span
from labtools.harness.tcp import TcpPeer
from labtools.harness.udp import Datagram, UdpPeer, UdpRelay
from labtools.harness.verdicts import (
    Failed,
    NothingToJudge,
    NotReached,
    Spoiled,
    Unobservable,
    Unsafe,
    expect,
    require,
)
from labtools.harness.waits import failure, wait
from labtools.harness.wire import Recorder as TcpRelay
from labtools.harness.wire import Segment
from labtools.harness.zmq_peer import ZmqMessage, ZmqPeer
from labtools.records.calls import Call
from labtools.records.history import History, Record
from labtools.records.linearizability import FOREVER, IMPOSSIBLE, can_be_ordered
from labtools.records.messages import fill, flat, show, unfold
from labtools.records.trace import GRADER, show_bytes

__all__ = [
    # Declaring
    "Lab",
    "Signs",
    "Variation",
    "check",
    "scenario_of",
    # Steps
    "GRADER",
    "HOST",
    "Program",
    "Scene",
    "await_server",
    "each_row",
    "listening_ports",
    "pass_time",
    "relying_on",
    "setting_up",
    "sources",
    "wait",
    # Verdicts
    "Failed",
    "NothingToJudge",
    "Span",
    "NotReached",
    "Spoiled",
    "Unobservable",
    "Unsafe",
    "expect",
    "failure",
    "require",
    "show_bytes",
    # Peers and relays
    "Caller",
    "Cluster",
    "ClusterClient",
    "GrpcPeer",
    "GrpcRelay",
    "GrpcServer",
    "TcpPeer",
    "TcpRelay",
    "UdpPeer",
    "UdpRelay",
    "ZmqPeer",
    "serve_rpcs",
    # Messages of a .proto that the student has written
    "fill",
    "flat",
    "show",
    "status_of",
    "unfold",
    # Faults, the history, and pictures of a violation
    "Box",
    "Call",
    "Datagram",
    "Fault",
    "History",
    "Record",
    "RingPicture",
    "RowsPicture",
    "Segment",
    "ZmqMessage",
    # Linearizability
    "FOREVER",
    "IMPOSSIBLE",
    "can_be_ordered",
]
