"""One real server, number 0, whose peers and clients a test plays.

    pytestmark = pytest.mark.slow

    def test_a_refusal_that_clears_the_vote_elects_two_leaders(does_harm):
        def votes_twice(cluster):
            first = cluster.call("RequestVote", term=900, candidate_id=1)
            cluster.call("AppendEntries", term=900, leader_id=1, prev_log_index=5)
            second = cluster.call("RequestVote", term=900, candidate_id=2)
            return first.result and second.result

        does_harm("refusal-clears-vote", votes_twice)

At first the server's calls to its peers fail. To answer them, set `cluster.answer` to a function of
the peer's id, the RPC's name and the request. It returns the fields of the reply as a dictionary,
or None to let the call fail. It runs in a thread of its own, and may wait with `cluster.hold`.
"""

import contextlib
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from grpc_tools import protoc

from labtools.common.ports import free_port
from labtools.common.processes import Script
from labtools.common.waiting import PATIENCE, wait_until

_CHANNEL_OPTIONS = [
    ("grpc.enable_http_proxy", 0),
    ("grpc.max_reconnect_backoff_ms", 100),
    ("grpc.use_local_subchannel_pool", 1),  # Otherwise channels to one address share a connection.
]


class ScriptedCluster(contextlib.ExitStack):
    """Use it in a `with` statement, which starts the server and ends everything."""

    def __init__(self, folder, size):
        super().__init__()
        self.folder = folder
        self.data = folder / "data" / "0"  # the server's data directory in lab 6c
        self.answer = lambda peer, rpc, request: None
        self.server = None  # a `Script`, with `running`, `out`, `err` and `expect`
        self._addresses = [f"127.0.0.1:{free_port()}" for _ in range(size)]
        self._service = _compiled_service(folder)
        self._is_over = False

    def __enter__(self):
        lines = [
            f"{id} {address.replace(':', ' ')}\n" for id, address in enumerate(self._addresses)
        ]
        (self.folder / "config.conf").write_text("".join(lines))
        for peer in range(1, len(self._addresses)):
            self._serve(peer)
        self.callback(setattr, self, "_is_over", True)
        self.start()
        return self

    def start(self):
        """Start the server, also after `kill`. Calls to it wait until it listens."""
        # The old channel may not have noticed the kill yet, and would call on its dead connection.
        self._channel = grpc.insecure_channel(self._addresses[0], _CHANNEL_OPTIONS)
        self.enter_context(self._channel)
        self.server = Script(self.folder / "server.py", 0)
        self.callback(self.server.stop)

    def kill(self):
        self.server.kill()

    def begin(self, rpc, timeout=PATIENCE, **fields):
        """Call the server, and return the call's future. A nested message is a dictionary."""
        method = self._service.methods_by_name[rpc]
        request_class, reply_class = _classes_of(method)
        stub = self._channel.unary_unary(
            f"/{self._service.full_name}/{rpc}",
            request_serializer=request_class.SerializeToString,
            response_deserializer=reply_class.FromString,
        )
        return stub.future(request_class(**fields), timeout=timeout, wait_for_ready=True)

    def call(self, rpc, timeout=PATIENCE, **fields):
        """Call the server, and return its reply."""
        return self.begin(rpc, timeout, **fields).result()

    def hold(self, until):
        """In `answer`: wait until a function returns true, or the test is over."""
        wait_until(lambda: self._is_over or until(), timeout=10 * PATIENCE)

    def _serve(self, peer):
        handlers = {}
        for method in self._service.methods:
            request_class, reply_class = _classes_of(method)
            handlers[method.name] = grpc.unary_unary_rpc_method_handler(
                partial(self._handle, peer, method.name, reply_class),
                request_deserializer=request_class.FromString,
                response_serializer=reply_class.SerializeToString,
            )
        pool = self.enter_context(ThreadPoolExecutor(200))
        handler = grpc.method_handlers_generic_handler(self._service.full_name, handlers)
        server = grpc.server(pool, [handler])
        server.add_insecure_port(self._addresses[peer])
        server.start()
        self.callback(lambda: server.stop(0).wait())

    def _handle(self, peer, rpc, reply_class, request, context):
        fields = self.answer(peer, rpc, request)
        if fields is None:
            context.abort(grpc.StatusCode.UNAVAILABLE, "this peer is cut off")
        return reply_class(**fields)


def _compiled_service(folder):
    """Write the stubs for the server, and describe its service in a pool of its own."""
    described = folder / "raft.described"
    outputs = f"--python_out={folder}", f"--grpc_python_out={folder}", f"-o{described}"
    status = protoc.main(["protoc", f"-I{folder}", *outputs, str(folder / "raft.proto")])
    assert status == 0
    (file,) = descriptor_pb2.FileDescriptorSet.FromString(described.read_bytes()).file
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    (service,) = pool.FindFileByName(file.name).services_by_name.values()
    return service


def _classes_of(method):
    request_class = message_factory.GetMessageClass(method.input_type)
    reply_class = message_factory.GetMessageClass(method.output_type)
    return request_class, reply_class
