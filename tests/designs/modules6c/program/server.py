import argparse
import functools
import logging
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
import raft_pb2
import raft_pb2_grpc
from model import Record
from node import Node, say
from storage import make_dirs


def awake(handler):
    @functools.wraps(handler)
    def wrapper(self, request, context):
        if self.node.asleep:
            context.abort(grpc.StatusCode.UNAVAILABLE, "suspended")
        return handler(self, request)

    return wrapper


class Service(raft_pb2_grpc.RaftServicer):
    def __init__(self, node, addresses):
        self.node = node
        self.addresses = addresses

    @awake
    def RequestVote(self, request):
        term, granted = self.node.on_vote_request(request)
        return raft_pb2.RequestVoteReply(term=term, result=granted)

    @awake
    def AppendEntries(self, request):
        term, ok = self.node.on_append_request(request)
        return raft_pb2.AppendEntriesReply(term=term, success=ok)

    @awake
    def GetLeader(self, request):
        say("Command from client: getleader")
        with self.node.cond:
            who = self.node.meta.vote if self.node.leader is None else self.node.leader
        if who is None:
            return raft_pb2.GetLeaderReply()
        say("%d %s", who, self.addresses[who])
        return raft_pb2.GetLeaderReply(leader_id=who, address=self.addresses[who])

    @awake
    def Suspend(self, request):
        say("Command from client: suspend %d", request.period)
        say("Sleeping for %d seconds", request.period)
        with self.node.cond:
            self.node.sleep_until = time.monotonic() + request.period
            self.node.reset_timer()
        return raft_pb2.SuspendReply()

    @awake
    def SetVal(self, request):
        leader = self.node.peers.get(self.node.leader)
        if leader:
            try:
                return leader.stub.SetVal(request, timeout=2.5)
            except grpc.RpcError:
                return raft_pb2.SetValReply(success=False)
        ok, _ = self.node.propose(
            Record(0, request.key, request.value, request.client_id, request.sequence)
        )
        return raft_pb2.SetValReply(success=ok)

    @awake
    def CompareAndSet(self, request):
        record = Record(
            key=request.key,
            value=request.value,
            client_id=request.client_id,
            sequence=request.sequence,
            compares=True,
            expected=request.expected if request.HasField("expected") else None,
            deletes=not request.HasField("value"),
        )
        ok, swapped = self.node.propose(record)
        return raft_pb2.CompareAndSetReply(success=ok, swapped=swapped)

    @awake
    def GetVal(self, request):
        value, confirmed = self.node.read(request.key)
        return raft_pb2.GetValReply(
            success=value is not None, value=value or "", confirmed=confirmed
        )


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("id", type=int)
    parser.add_argument("--data-dir")
    args = parser.parse_args()
    logging.basicConfig(stream=sys.stdout, level=logging.INFO, format="%(message)s")
    with open("config.conf") as f:
        rows = [line.split() for line in f if line.strip()]
    addresses = {int(i): f"{host}:{port}" for i, host, port in rows}
    folder = os.path.abspath(args.data_dir or f"data/{args.id}")
    make_dirs(folder)
    node = Node(args.id, addresses, folder)
    server = grpc.server(ThreadPoolExecutor(max_workers=64))
    raft_pb2_grpc.add_RaftServicer_to_server(Service(node, addresses), server)
    server.add_insecure_port(addresses[args.id])
    with node.cond:
        server.start()
        say("The server starts at %s", addresses[args.id])
        node.start()
    try:
        server.wait_for_termination()
    except KeyboardInterrupt:
        server.stop(0)


if __name__ == "__main__":
    main()
