"""A server of a replicated key-value store: python3 server.py ID [--data-dir DIR]."""

import argparse
import contextlib
import functools
import os
import queue
import threading
from concurrent.futures import ThreadPoolExecutor

import grpc
import raft_pb2
import raft_pb2_grpc
from consensus import Raft, SuspendedError
from console import say
from kvservice import UNKNOWN, WRITE_TIMEOUT, KeyValueService, NotLeaderError
from network import Network, read_addresses
from storage import LogFile, TermFile, make_directory

FORWARD_TIMEOUT = WRITE_TIMEOUT + 0.5
# Clients that wait must not take the threads that the peers' calls need.
MAX_WAITING_CLIENTS = 200
WORKER_THREADS = MAX_WAITING_CLIENTS + 32


def fails_while_suspended(handler):
    @functools.wraps(handler)
    def guarded(self, request, context):
        try:
            return handler(self, request, context)
        except SuspendedError:
            return context.abort(grpc.StatusCode.UNAVAILABLE, "suspended")

    return guarded


class Handlers(raft_pb2_grpc.RaftServicer):
    def __init__(self, addresses, network, raft, service):
        self._addresses = addresses
        self._network = network
        self._raft = raft
        self._service = service
        self._client_slots = threading.Semaphore(MAX_WAITING_CLIENTS)

    @fails_while_suspended
    def PreVote(self, request, context):
        return self._raft.on_pre_vote(request)

    @fails_while_suspended
    def RequestVote(self, request, context):
        return self._raft.on_request_vote(request)

    @fails_while_suspended
    def AppendEntries(self, request, context):
        return self._raft.on_append_entries(request)

    @fails_while_suspended
    def GetLeader(self, request, context):
        leader_id, voted_for = self._raft.leader_and_vote()
        named_id = voted_for if leader_id is None else leader_id
        if named_id not in self._addresses:
            say("Command from client: getleader")
            return raft_pb2.GetLeaderReply()
        address = self._addresses[named_id]
        say("Command from client: getleader", f"{named_id} {address}")
        return raft_pb2.GetLeaderReply(leader_id=named_id, address=address)

    @fails_while_suspended
    def Suspend(self, request, context):
        self._raft.suspend(request.period)
        return raft_pb2.SuspendReply()

    @fails_while_suspended
    def SetVal(self, request, context):
        entry = raft_pb2.Entry(
            key=request.key,
            value=request.value,
            client_id=request.client_id,
            sequence=request.sequence,
        )
        outcome = self._write(entry, "SetVal", request)
        return raft_pb2.SetValReply(success=outcome.success)

    @fails_while_suspended
    def CompareAndSet(self, request, context):
        entry = raft_pb2.Entry(
            key=request.key,
            value=request.value,
            client_id=request.client_id,
            sequence=request.sequence,
            compares=True,
            deletes=not request.HasField("value"),
        )
        if request.HasField("expected"):
            entry.expected = request.expected
        outcome = self._write(entry, "CompareAndSet", request)
        return raft_pb2.CompareAndSetReply(success=outcome.success, swapped=outcome.swapped)

    @fails_while_suspended
    def GetVal(self, request, context):
        with self._client_slot() as may_wait:
            if may_wait:
                value, confirmed = self._service.read(request.key)
            else:
                value, confirmed = self._service.read_local(request.key), False
        return raft_pb2.GetValReply(success=value is not None, value=value, confirmed=confirmed)

    @contextlib.contextmanager
    def _client_slot(self):
        """Yield whether this handler may wait."""
        acquired = self._client_slots.acquire(blocking=False)
        try:
            yield acquired
        finally:
            if acquired:
                self._client_slots.release()
        # A suspension may have begun while the handler waited.
        self._raft.require_awake()

    def _write(self, entry, rpc_name, request):
        """Return the outcome, or the leader's reply, which has the fields that the RPC needs."""
        with self._client_slot() as may_wait:
            if not may_wait:
                return UNKNOWN
            try:
                return self._service.write(entry)
            except NotLeaderError:
                return self._forward(rpc_name, request)

    def _forward(self, rpc_name, request):
        leader_id, _ = self._raft.leader_and_vote()
        if leader_id not in self._network.peer_ids:
            return UNKNOWN
        reply = self._network.ask(leader_id, rpc_name, request, FORWARD_TIMEOUT)
        return UNKNOWN if reply is None else reply


def main():
    parser = argparse.ArgumentParser(description="A server of a replicated key-value store.")
    parser.add_argument("id", type=int)
    parser.add_argument("--data-dir")
    arguments = parser.parse_args()
    own_id = arguments.id
    addresses = read_addresses("config.conf")
    if own_id not in addresses:
        parser.error(f"config.conf has no server {own_id}")
    directory = arguments.data_dir or os.path.join("data", str(own_id))
    make_directory(directory)

    committed_queue = queue.Queue()
    network = Network(own_id, addresses)
    raft = Raft(own_id, network, TermFile(directory), LogFile(directory), committed_queue)
    service = KeyValueService(raft, committed_queue)
    handlers = Handlers(addresses, network, raft, service)

    # Without this option a second copy of the server would share the port, and not fail.
    server = grpc.server(ThreadPoolExecutor(WORKER_THREADS), options=[("grpc.so_reuseport", 0)])
    raft_pb2_grpc.add_RaftServicer_to_server(handlers, server)
    server.add_insecure_port(addresses[own_id])
    say(f"The server starts at {addresses[own_id]}")
    raft.announce()
    service.start()
    server.start()
    raft.start()
    try:
        server.wait_for_termination()
    except KeyboardInterrupt:
        server.stop(grace=None)


if __name__ == "__main__":
    main()
