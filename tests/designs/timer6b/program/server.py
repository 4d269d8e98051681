import random
import sys
import threading
from concurrent import futures

import grpc
import raft_pb2 as pb2
import raft_pb2_grpc as pb2_grpc

HEARTBEAT = 0.05
BATCH = 20

my_id = int(sys.argv[1])
servers = {}
stubs = {}

lock = threading.RLock()
state = "follower"
term = 0
voted_for = None
leader_id = None
votes = set()
asleep = False

timeout = random.randint(150, 300) / 1000
timer = None
timer_no = 0

log = []  # dicts with term, key, value
commit_index = 0
next_index = {}
match_index = {}
data = {}
waiting = {}  # (index, term) -> Event


def read_config():
    with open("config.conf") as f:
        for line in f:
            if line.strip():
                i, host, port = line.split()
                servers[int(i)] = f"{host}:{port}"
    options = [
        ("grpc.enable_http_proxy", 0),
        ("grpc.initial_reconnect_backoff_ms", 100),
        ("grpc.max_reconnect_backoff_ms", 100),
    ]
    for i, address in servers.items():
        if i != my_id:
            stubs[i] = pb2_grpc.RaftStub(grpc.insecure_channel(address, options))
            next_index[i] = 1
            match_index[i] = 0


def print_state():
    print(f"I am a {state}. Term: {term}", flush=True)


def term_at(index):
    return log[index - 1]["term"] if index > 0 else 0


def later(seconds, function, *args):
    t = threading.Timer(seconds, function, args)
    t.daemon = True
    t.start()
    return t


def stop_timer():
    global timer_no
    timer_no += 1  # cancel() is too late for a timer that already waits for the lock
    if timer is not None:
        timer.cancel()


def reset_timer():
    global timer
    stop_timer()
    timer = later(timeout, on_timeout, timer_no)


def on_timeout(no):
    global state, timeout
    with lock:
        if no != timer_no or asleep:
            return
        if state == "follower":
            print("The leader is dead", flush=True)
            start_election()
        elif state == "candidate":
            state = "follower"
            timeout = random.randint(150, 300) / 1000
            print_state()
            reset_timer()


def new_term(t):
    global term, state, voted_for, leader_id
    was = state
    term = t
    state = "follower"
    voted_for = None
    leader_id = None
    print_state()
    if was != "follower":
        reset_timer()


def start_election():
    global term, state, voted_for, leader_id, votes
    term += 1
    state = "candidate"
    voted_for = my_id
    leader_id = None
    votes = {my_id}
    print_state()
    print(f"Voted for node {my_id}", flush=True)
    reset_timer()
    request = pb2.RequestVoteRequest(
        term=term, candidate_id=my_id, last_log_index=len(log), last_log_term=term_at(len(log))
    )
    for i in stubs:
        threading.Thread(target=ask_vote, args=(i, request), daemon=True).start()
    if len(votes) > len(servers) // 2:
        become_leader()


def ask_vote(i, request):
    try:
        reply = stubs[i].RequestVote(request, timeout=0.3)
    except grpc.RpcError:
        return
    with lock:
        if asleep:
            return
        if reply.term > term:
            new_term(reply.term)
        elif state == "candidate" and request.term == term and reply.result:
            votes.add(i)
            if len(votes) > len(servers) // 2:
                become_leader()


def become_leader():
    global state, leader_id, next_index, match_index
    print("Votes received", flush=True)
    state = "leader"
    leader_id = my_id
    next_index = {i: len(log) + 1 for i in stubs}
    match_index = {i: 0 for i in stubs}
    print_state()
    stop_timer()
    heartbeat(term)


def heartbeat(my_term):
    with lock:
        if state != "leader" or term != my_term:
            return
        later(HEARTBEAT, heartbeat, my_term)
        for i in stubs:
            threading.Thread(target=replicate, args=(i,), daemon=True).start()


def replicate(i):
    with lock:
        if asleep or state != "leader":
            return
        prev = next_index[i] - 1
        request = pb2.AppendEntriesRequest(
            term=term,
            leader_id=my_id,
            prev_log_index=prev,
            prev_log_term=term_at(prev),
            entries=[pb2.Entry(**e) for e in log[prev : prev + BATCH]],
            leader_commit=commit_index,
        )
    try:
        reply = stubs[i].AppendEntries(request, timeout=0.5)
    except grpc.RpcError:
        return
    with lock:
        if asleep:
            return
        if reply.term > term:
            new_term(reply.term)
            return
        if state != "leader" or request.term != term:
            return
        if reply.success:
            match_index[i] = prev + len(request.entries)
            next_index[i] = match_index[i] + 1
            try_commit()
        elif next_index[i] == prev + 1 and prev > 0:
            next_index[i] = prev
            match_index[i] = min(match_index[i], prev - 1)
            threading.Thread(target=replicate, args=(i,), daemon=True).start()


def try_commit():
    for n in range(len(log), commit_index, -1):
        copies = 1 + sum(1 for i in stubs if match_index[i] >= n)
        if copies > len(servers) // 2 and term_at(n) == term:
            commit_to(n)
            break


def commit_to(n):
    global commit_index
    for index in range(commit_index + 1, n + 1):
        entry = log[index - 1]
        data[entry["key"]] = entry["value"]
        if (index, entry["term"]) in waiting:
            waiting[index, entry["term"]].set()
    commit_index = n


def wake_up():
    global asleep
    with lock:
        asleep = False
        if state != "leader":
            reset_timer()


def check_awake(context):
    if asleep:
        context.abort(grpc.StatusCode.UNAVAILABLE, "suspended")


class Handler(pb2_grpc.RaftServicer):
    def RequestVote(self, request, context):
        global voted_for
        with lock:
            check_awake(context)
            if request.term > term:
                new_term(request.term)
            log_ok = (request.last_log_term, request.last_log_index) >= (
                term_at(len(log)),
                len(log),
            )
            if request.term == term and voted_for in (None, request.candidate_id) and log_ok:
                voted_for = request.candidate_id
                print(f"Voted for node {voted_for}", flush=True)
                reset_timer()
                return pb2.RequestVoteReply(term=term, result=True)
            return pb2.RequestVoteReply(term=term, result=False)

    def AppendEntries(self, request, context):
        global state, leader_id
        with lock:
            check_awake(context)
            if request.term < term:
                return pb2.AppendEntriesReply(term=term, success=False)
            if request.term > term:
                new_term(request.term)
            if state != "follower":
                state = "follower"
                print_state()
            leader_id = request.leader_id
            reset_timer()
            index = request.prev_log_index
            if index > len(log) or term_at(index) != request.prev_log_term:
                return pb2.AppendEntriesReply(term=term, success=False)
            for e in request.entries:
                index += 1
                if index <= len(log) and term_at(index) != e.term:
                    del log[index - 1 :]
                if index > len(log):
                    log.append({"term": e.term, "key": e.key, "value": e.value})
            if min(request.leader_commit, index) > commit_index:
                commit_to(min(request.leader_commit, index))
            return pb2.AppendEntriesReply(term=term, success=True)

    def GetLeader(self, request, context):
        with lock:
            check_awake(context)
            print("Command from client: getleader", flush=True)
            who = leader_id if leader_id is not None else voted_for
            if who is None:
                return pb2.GetLeaderReply()
            print(who, servers[who], flush=True)
            return pb2.GetLeaderReply(leader_id=who, address=servers[who])

    def Suspend(self, request, context):
        global asleep
        with lock:
            check_awake(context)
            print(f"Command from client: suspend {request.period}", flush=True)
            print(f"Sleeping for {request.period} seconds", flush=True)
            asleep = True
            stop_timer()
            later(request.period, wake_up)
            return pb2.SuspendReply()

    def SetVal(self, request, context):
        with lock:
            check_awake(context)
            target = leader_id
            if state == "leader":
                log.append({"term": term, "key": request.key, "value": request.value})
                ticket = (len(log), term)
                done = waiting[ticket] = threading.Event()
                try_commit()
        if target is None:
            return pb2.SetValReply(success=False)
        if target != my_id:
            try:
                return stubs[target].SetVal(request, timeout=2.5)
            except grpc.RpcError:
                return pb2.SetValReply(success=False)
        ok = done.wait(2)
        with lock:
            del waiting[ticket]
            check_awake(context)
        return pb2.SetValReply(success=ok)

    def GetVal(self, request, context):
        with lock:
            check_awake(context)
            return pb2.GetValReply(success=request.key in data, value=data.get(request.key, ""))


if __name__ == "__main__":
    read_config()
    server = grpc.server(futures.ThreadPoolExecutor(max_workers=50))
    pb2_grpc.add_RaftServicer_to_server(Handler(), server)
    server.add_insecure_port(servers[my_id])
    with lock:
        server.start()
        print(f"The server starts at {servers[my_id]}", flush=True)
        print_state()
        reset_timer()
    try:
        server.wait_for_termination()
    except KeyboardInterrupt:
        print("The server ends")
