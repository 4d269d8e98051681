"""A Raft key-value server whose threads sleep briefly, and then look at the shared state.

Usage: python3 server.py ID
"""

import contextlib
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import calls
import consensus
import grpc
import raft_pb2
import raft_pb2_grpc
import state

POLL_INTERVAL = 0.005
COMMIT_TIMEOUT = 2.5
FORWARD_TIMEOUT = 3.0
# Each waiting SetVal takes up a thread, and the peers' calls must still find a free one.
HANDLER_THREADS = 512
# A write must fit into one AppendEntries, or it would block the log for ever.
LARGEST_WRITE = 4 * 1024 * 1024 - 1024


@contextlib.contextmanager
def awake(context):
    """Hold the lock for one step of an RPC, or fail the RPC if the server is suspended."""
    with state.lock:
        if consensus.is_suspended():
            context.abort(grpc.StatusCode.UNAVAILABLE, "suspended")
        yield


def wait_for_commit(index, term, context):
    """Return whether the entry with this index and term is committed in time."""
    give_up_at = time.monotonic() + COMMIT_TIMEOUT
    while True:
        with awake(context):
            if not consensus.has_entry(index, term):
                return False
            if state.commit_index >= index:
                return True
            if time.monotonic() >= give_up_at or not context.is_active():
                return False
        time.sleep(POLL_INTERVAL)


def wait_for_leader_reply(future, context):
    """Return the result of a forwarded SetVal."""
    while not future.done():
        time.sleep(POLL_INTERVAL)
    with awake(context):
        try:
            return future.result().success
        except grpc.RpcError:
            return False  # The leader may have the entry, so a second try could write twice.


def write(request, context):
    with awake(context):
        # The empty key marks a new leader's entry, which changes no store.
        if not request.key or request.ByteSize() > LARGEST_WRITE:
            return False
        is_leader = state.role == state.LEADER
        if is_leader:
            term = state.term
            index = consensus.append_own_entry(request.key, request.value)
        elif state.leader_id in state.stubs:
            leader = state.stubs[state.leader_id]
            future = leader.SetVal.future(request, timeout=FORWARD_TIMEOUT)
        else:
            return False
    if is_leader:
        return wait_for_commit(index, term, context)
    return wait_for_leader_reply(future, context)


class RaftService(raft_pb2_grpc.RaftServicer):
    def RequestVote(self, request, context):
        with awake(context):
            granted = consensus.on_vote_request(request)
            return raft_pb2.RequestVoteReply(term=state.term, result=granted)

    def AppendEntries(self, request, context):
        with awake(context):
            accepted = consensus.on_append_request(request)
            return raft_pb2.AppendEntriesReply(term=state.term, success=accepted)

    def GetLeader(self, request, context):
        with awake(context):
            consensus.say("Command from client: getleader")
            leader_id = state.leader_id
            if leader_id is None:
                leader_id = state.voted_for
            if leader_id not in state.addresses:
                return raft_pb2.GetLeaderReply()
            address = state.addresses[leader_id]
            consensus.say(f"{leader_id} {address}")
            return raft_pb2.GetLeaderReply(leader_id=leader_id, address=address)

    def Suspend(self, request, context):
        with awake(context):
            consensus.say(f"Command from client: suspend {request.period}")
            consensus.say(f"Sleeping for {request.period} seconds")
            consensus.suspend(request.period)
            return raft_pb2.SuspendReply()

    def SetVal(self, request, context):
        return raft_pb2.SetValReply(success=write(request, context))

    def GetVal(self, request, context):
        with awake(context):
            if request.key not in state.store:
                return raft_pb2.GetValReply(success=False)
            return raft_pb2.GetValReply(success=True, value=state.store[request.key])


def poll(step):
    """Run `step` every few milliseconds, except while the server is suspended."""
    while True:
        time.sleep(POLL_INTERVAL)
        with state.lock:
            if not consensus.is_suspended():
                step()


def read_config():
    addresses = {}
    with open("config.conf") as config:
        for line in config:
            if line.strip():
                server_id, host, port = line.split()
                addresses[int(server_id)] = f"{host}:{port}"
    return addresses


def join_cluster(my_id):
    state.my_id = my_id
    state.addresses = read_config()
    if my_id not in state.addresses:
        sys.exit(f"config.conf has no server {my_id}")
    for server_id, address in state.addresses.items():
        if server_id != my_id:
            state.stubs[server_id] = calls.connect(address)


def start_server():
    address = state.addresses[state.my_id]
    # With a shared port, a second copy of this server would silently get some of the calls.
    server = grpc.server(ThreadPoolExecutor(HANDLER_THREADS), options=[("grpc.so_reuseport", 0)])
    raft_pb2_grpc.add_RaftServicer_to_server(RaftService(), server)
    server.add_insecure_port(address)
    # The lock keeps the first calls waiting until the timer is set.
    with state.lock:
        server.start()
        consensus.say(f"The server starts at {address}")
        consensus.take_role(state.FOLLOWER)
        consensus.draw_timeout()
        consensus.reset_timer()
    return server


def main():
    if len(sys.argv) != 2 or not sys.argv[1].isdecimal():
        sys.exit("Usage: python3 server.py ID")
    join_cluster(int(sys.argv[1]))
    server = start_server()
    for step in (calls.collect, consensus.send_due_appends):
        threading.Thread(target=poll, args=(step,), daemon=True).start()
    try:
        poll(consensus.check_election_timer)
    except KeyboardInterrupt:
        server.stop(0)


if __name__ == "__main__":
    main()
