"""The rules of Raft. Each function needs `state.lock` to be held, and none of them waits."""

import random
import time

import calls
import raft_pb2
import state

SHORTEST_TIMEOUT = 0.150
LONGEST_TIMEOUT = 0.300
HEARTBEAT_INTERVAL = 0.050
BATCH_ENTRIES = 512
BATCH_BYTES = 256 * 1024


def say(line):
    print(line, flush=True)


def is_majority(count):
    return count > len(state.addresses) // 2


def term_at(index):
    if index == 0:
        return 0
    return state.log[index - 1].term


def has_entry(index, term):
    return index <= len(state.log) and term_at(index) == term


# Time


def draw_timeout():
    state.election_timeout = random.uniform(SHORTEST_TIMEOUT, LONGEST_TIMEOUT)


def reset_timer():
    state.election_deadline = time.monotonic() + state.election_timeout


def is_suspended():
    return time.monotonic() < state.suspended_until


def suspend(seconds):
    state.suspended_until = time.monotonic() + max(seconds, 0)
    # This is the reset at waking up, done in advance so that no thread can see the old deadline.
    state.election_deadline = state.suspended_until + state.election_timeout


# Roles and terms


def take_role(role):
    state.role = role
    say(f"I am a {role}. Term: {state.term}")


def become_follower():
    # A follower that only learns of a new term does not step down, so its timer runs on.
    if state.role != state.FOLLOWER:
        reset_timer()
    take_role(state.FOLLOWER)


def observe_term(term):
    if term <= state.term:
        return
    state.term = term
    state.voted_for = None
    state.leader_id = None
    become_follower()


# Elections


def check_election_timer():
    if state.role == state.LEADER or time.monotonic() < state.election_deadline:
        return
    if state.role == state.CANDIDATE:
        draw_timeout()
        become_follower()
    else:
        say("The leader is dead")
        start_election()


def start_election():
    state.term += 1
    state.leader_id = None
    state.voters = set()
    take_role(state.CANDIDATE)
    vote_for(state.my_id)

    last_index = len(state.log)
    request = raft_pb2.RequestVoteRequest(
        term=state.term,
        candidate_id=state.my_id,
        last_log_index=last_index,
        last_log_term=term_at(last_index),
    )
    for peer, stub in state.stubs.items():
        calls.start(stub.RequestVote, peer, request, on_vote_reply)
    count_vote(state.my_id)


def vote_for(candidate_id):
    state.voted_for = candidate_id
    reset_timer()
    say(f"Voted for node {candidate_id}")


def on_vote_request(request):
    """Return whether the candidate gets this server's vote."""
    observe_term(request.term)
    if request.term < state.term:
        return False
    if state.voted_for not in (None, request.candidate_id):
        return False
    last_index = len(state.log)
    if (request.last_log_term, request.last_log_index) < (term_at(last_index), last_index):
        return False
    vote_for(request.candidate_id)
    return True


def on_vote_reply(peer, request, reply):
    observe_term(reply.term)
    if state.role != state.CANDIDATE or request.term != state.term:
        return
    # The election is over at its deadline, even if the ticker has not looked yet.
    if reply.result and time.monotonic() < state.election_deadline:
        count_vote(peer)


def count_vote(voter):
    state.voters.add(voter)
    if is_majority(len(state.voters)):
        say("Votes received")
        become_leader()


def become_leader():
    state.leader_id = state.my_id
    take_role(state.LEADER)
    for peer in state.stubs:
        state.next_index[peer] = len(state.log) + 1
        state.match_index[peer] = 0
        state.step_back[peer] = 1
    # Entries of earlier terms can only be committed together with one of this term.
    append_own_entry("", "")


# Replication: the leader


def append_own_entry(key, value):
    """Add an entry of this term to the leader's log, and return its index."""
    state.log.append(raft_pb2.Entry(term=state.term, key=key, value=value))
    for peer in state.stubs:
        send_soon(peer)
    commit_what_a_majority_has()  # A cluster of one gets no replies.
    return len(state.log)


def send_soon(peer):
    state.send_at[peer] = 0.0


def send_due_appends():
    if state.role != state.LEADER:
        return
    now = time.monotonic()
    for peer in state.stubs:
        if now >= state.send_at[peer]:
            state.send_at[peer] = now + HEARTBEAT_INTERVAL
            send_append(peer)


def send_append(peer):
    prev_index = state.next_index[peer] - 1
    request = raft_pb2.AppendEntriesRequest(
        term=state.term,
        leader_id=state.my_id,
        prev_log_index=prev_index,
        prev_log_term=term_at(prev_index),
        entries=batch_after(prev_index),
        leader_commit=state.commit_index,
    )
    calls.start(state.stubs[peer].AppendEntries, peer, request, on_append_reply)


def batch_after(prev_index):
    """Return the entries for one request. An entry above the size limit goes alone."""
    batch = []
    size = 0
    for entry in state.log[prev_index : prev_index + BATCH_ENTRIES]:
        size += entry.ByteSize()
        if batch and size > BATCH_BYTES:
            break
        batch.append(entry)
    return batch


def on_append_reply(peer, request, reply):
    observe_term(reply.term)
    if state.role != state.LEADER or request.term != state.term:
        return
    if reply.success:
        note_success(peer, request)
    else:
        note_refusal(peer, request)


def note_success(peer, request):
    confirmed_index = request.prev_log_index + len(request.entries)
    if confirmed_index < state.match_index[peer]:
        return  # A newer reply has overtaken this one.
    has_advanced = confirmed_index >= state.next_index[peer]
    state.match_index[peer] = confirmed_index
    state.next_index[peer] = confirmed_index + 1
    state.step_back[peer] = 1
    commit_what_a_majority_has()
    if has_advanced and confirmed_index < len(state.log):
        send_soon(peer)


def note_refusal(peer, request):
    refused_index = request.prev_log_index
    if refused_index == 0 or refused_index != state.next_index[peer] - 1:
        return  # There is no lower guess, or this one has been given up already.
    if refused_index <= state.match_index[peer]:
        state.match_index[peer] = 0  # The peer may have been restarted, and lost its log.
    lowest_index = state.match_index[peer] + 1
    state.next_index[peer] = max(lowest_index, state.next_index[peer] - state.step_back[peer])
    # A refusal has no hint of where the logs agree, so long gaps are crossed by doubling the step.
    state.step_back[peer] *= 2
    send_soon(peer)


def commit_what_a_majority_has():
    log_ends = sorted([len(state.log), *state.match_index.values()], reverse=True)
    majority_index = log_ends[len(state.addresses) // 2]
    if term_at(majority_index) == state.term:
        commit_up_to(majority_index)


def commit_up_to(index):
    while state.commit_index < index:
        entry = state.log[state.commit_index]
        if entry.key:
            state.store[entry.key] = entry.value
        state.commit_index += 1


# Replication: the follower


def on_append_request(request):
    """Return whether this server's log now agrees with the request."""
    observe_term(request.term)
    if request.term < state.term:
        return False
    if state.role != state.FOLLOWER:
        become_follower()
    state.leader_id = request.leader_id
    reset_timer()

    if not has_entry(request.prev_log_index, request.prev_log_term):
        return False
    merge_entries(request.prev_log_index, request.entries)
    last_confirmed = request.prev_log_index + len(request.entries)
    commit_up_to(min(request.leader_commit, last_confirmed))
    return True


def merge_entries(prev_index, entries):
    for index, entry in enumerate(entries, start=prev_index + 1):
        if has_entry(index, entry.term):
            continue
        del state.log[index - 1 :]
        state.log.append(entry)
        if index <= state.commit_index:
            replay_log(index - 1)


def replay_log(last_index):
    """Rebuild the store after committed entries were replaced, which only restarts can cause."""
    state.store.clear()
    state.commit_index = 0
    commit_up_to(last_index)
