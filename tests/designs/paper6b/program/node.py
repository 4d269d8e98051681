"""Figure 2 of the Raft paper: the state of a server, its two RPCs, and the rules for servers.

One lock guards all state. The methods that run in a thread of their own (the timers, the
heartbeat loop and `call`) take it. Every other method expects its caller to hold it.
"""

import random
import threading
import time

import grpc
import raft_pb2 as pb
from raftlog import Log

FOLLOWER = "follower"
CANDIDATE = "candidate"
LEADER = "leader"

# All in seconds.
ELECTION_TIMEOUT_RANGE = (0.150, 0.300)
HEARTBEAT_INTERVAL = 0.050
RPC_TIMEOUT = 1.5


def say(line):
    print(line, flush=True)


def spawn(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


def startTimer(seconds, function):
    timer = threading.Timer(seconds, function)
    timer.daemon = True
    timer.start()
    return timer


class Node:
    def __init__(self, serverId, peers):
        self.serverId = serverId
        self.peers = peers  # id -> stub, for every other server
        self.majority = (len(peers) + 1) // 2 + 1
        self.lock = threading.Condition()  # notified when a waiting write may have its answer

        # The paper's persistent state. This lab keeps it in memory.
        self.currentTerm = 0
        self.votedFor = None
        self.log = Log()

        # Volatile state on all servers.
        self.commitIndex = 0
        self.lastApplied = 0

        # Volatile state on leaders, by the id of the peer.
        self.nextIndex = {}
        self.matchIndex = {}
        self.stepBack = {}  # how far the next refusal lowers nextIndex

        self.state = FOLLOWER
        self.leaderId = None
        self.votes = set()
        self.stateMachine = {}
        self.suspended = False
        self.electionTimeout = random.uniform(*ELECTION_TIMEOUT_RANGE)
        self.electionTimer = None

    def start(self):
        self.enter(FOLLOWER)
        self.resetElectionTimer()

    def enter(self, state):
        self.state = state
        say(f"I am a {state}. Term: {self.currentTerm}")

    def isStill(self, state, term):
        return self.state == state and self.currentTerm == term

    # Timers

    def stopElectionTimer(self):
        if self.electionTimer is not None:
            self.electionTimer.cancel()
        self.electionTimer = None

    def resetElectionTimer(self):
        self.stopElectionTimer()
        self.electionTimer = startTimer(self.electionTimeout, self.onElectionTimeout)

    def onElectionTimeout(self):
        with self.lock:
            # cancel() cannot stop a timer that has fired and is waiting for the lock.
            if threading.current_thread() is not self.electionTimer:
                return
            if self.state == FOLLOWER:
                say("The leader is dead")
            else:
                # A failed election. With the same timeout, the vote could split again.
                self.electionTimeout = random.uniform(*ELECTION_TIMEOUT_RANGE)
            self.startElection()

    def suspend(self, seconds):
        self.suspended = True
        self.stopElectionTimer()
        self.lock.notify_all()
        startTimer(seconds, self.onWakeUp)

    def onWakeUp(self):
        with self.lock:
            self.suspended = False
            if self.state != LEADER:
                self.resetElectionTimer()

    # Calls to peers

    def call(self, rpc, peerId, request, onReply):
        """Make one blocking call. It has its own thread, so a silent peer delays nothing."""
        with self.lock:
            if self.suspended:
                return
        try:
            reply = rpc(request, timeout=RPC_TIMEOUT)
        except grpc.RpcError:
            return  # the next heartbeat or election is the retry
        with self.lock:
            if self.suspended:
                return
            self.observeTerm(reply.term)
            onReply(peerId, request, reply)

    # Rules for all servers

    def observeTerm(self, term):
        if term > self.currentTerm:
            self.currentTerm = term
            self.votedFor = None
            self.leaderId = None
            self.becomeFollower()

    def becomeFollower(self):
        # A follower's timer runs on, or a candidate that cannot win would keep resetting it.
        if self.state != FOLLOWER:
            self.resetElectionTimer()
        self.enter(FOLLOWER)

    def commitUpTo(self, index):
        self.commitIndex = max(self.commitIndex, index)
        while self.lastApplied < self.commitIndex:
            self.lastApplied += 1
            entry = self.log[self.lastApplied]
            if entry.HasField("command"):
                self.stateMachine[entry.command.key] = entry.command.value
        self.lock.notify_all()

    def voteFor(self, candidateId):
        self.votedFor = candidateId
        say(f"Voted for node {candidateId}")
        self.resetElectionTimer()

    # The receivers of the two RPCs

    def receiveRequestVote(self, request):
        """Return voteGranted."""
        self.observeTerm(request.term)
        if request.term < self.currentTerm:
            return False
        if self.votedFor not in (None, request.candidateId):
            return False
        if self.log.isNewerThan(request.lastLogIndex, request.lastLogTerm):
            return False
        self.voteFor(request.candidateId)
        return True

    def receiveAppendEntries(self, request):
        """Return success."""
        self.observeTerm(request.term)
        if request.term < self.currentTerm:
            return False
        if self.state != FOLLOWER:
            self.becomeFollower()
        self.leaderId = request.leaderId
        self.resetElectionTimer()

        if not self.log.contains(request.prevLogIndex, request.prevLogTerm):
            return False
        self.log.merge(request.prevLogIndex, request.entries)
        # What the log has after this index may still be from an earlier leader.
        lastNewIndex = request.prevLogIndex + len(request.entries)
        self.commitUpTo(min(request.leaderCommit, lastNewIndex))
        return True

    # Rules for candidates

    def startElection(self):
        self.currentTerm += 1
        self.leaderId = None
        self.enter(CANDIDATE)
        self.voteFor(self.serverId)
        self.votes = set()
        request = pb.RequestVoteArguments(
            term=self.currentTerm,
            candidateId=self.serverId,
            lastLogIndex=self.log.lastIndex,
            lastLogTerm=self.log.lastTerm,
        )
        for peerId, stub in self.peers.items():
            spawn(self.call, stub.RequestVote, peerId, request, self.onRequestVoteReply)
        self.countVote(self.serverId)

    def onRequestVoteReply(self, peerId, request, reply):
        if reply.voteGranted and self.isStill(CANDIDATE, request.term):
            self.countVote(peerId)

    def countVote(self, voterId):
        self.votes.add(voterId)
        if len(self.votes) >= self.majority:
            say("Votes received")
            self.becomeLeader()

    # Rules for leaders

    def becomeLeader(self):
        self.stopElectionTimer()
        self.leaderId = self.serverId
        self.nextIndex = dict.fromkeys(self.peers, self.log.lastIndex + 1)
        self.matchIndex = dict.fromkeys(self.peers, 0)
        self.stepBack = dict.fromkeys(self.peers, 1)
        self.enter(LEADER)
        spawn(self.sendHeartbeats, self.currentTerm)

    def sendHeartbeats(self, term):
        while True:
            with self.lock:
                if not self.isStill(LEADER, term):
                    return
                nextRound = time.monotonic() + HEARTBEAT_INTERVAL
                if not self.suspended:
                    self.replicateToAll()
            time.sleep(max(0, nextRound - time.monotonic()))

    def replicateToAll(self):
        for peerId in self.peers:
            self.replicateTo(peerId)

    def replicateTo(self, peerId):
        prevLogIndex = self.nextIndex[peerId] - 1
        request = pb.AppendEntriesArguments(
            term=self.currentTerm,
            leaderId=self.serverId,
            prevLogIndex=prevLogIndex,
            prevLogTerm=self.log.termAt(prevLogIndex),
            entries=self.log.batchAfter(prevLogIndex),
            leaderCommit=self.commitIndex,
        )
        rpc = self.peers[peerId].AppendEntries
        spawn(self.call, rpc, peerId, request, self.onAppendEntriesReply)

    def onAppendEntriesReply(self, peerId, request, reply):
        if not self.isStill(LEADER, request.term):
            return
        if reply.success:
            self.onAccepted(peerId, request.prevLogIndex + len(request.entries))
        else:
            self.onRefused(peerId, request.prevLogIndex)

    def onAccepted(self, peerId, confirmedIndex):
        self.stepBack[peerId] = 1
        # Replies overtake each other, and an old one tells nothing new.
        if confirmedIndex <= self.matchIndex[peerId]:
            return
        self.matchIndex[peerId] = confirmedIndex
        self.nextIndex[peerId] = confirmedIndex + 1
        self.advanceCommitIndex()
        if confirmedIndex < self.log.lastIndex:
            self.replicateTo(peerId)

    def onRefused(self, peerId, prevLogIndex):
        # Many requests with one guess may be in flight. Only the first refusal lowers it.
        if prevLogIndex == 0 or prevLogIndex != self.nextIndex[peerId] - 1:
            return
        # A restarted peer has lost even the entries that it once confirmed.
        self.matchIndex[peerId] = 0
        self.nextIndex[peerId] = max(1, self.nextIndex[peerId] - self.stepBack[peerId])
        # Growing steps reach the start of a long log in a few calls.
        self.stepBack[peerId] *= 2
        self.replicateTo(peerId)

    def advanceCommitIndex(self):
        lastIndexes = [self.log.lastIndex, *self.matchIndex.values()]
        lastIndexes.sort(reverse=True)
        majorityIndex = lastIndexes[self.majority - 1]
        # Figure 8: an entry of an earlier term can be replaced although a majority has it.
        if self.log.termAt(majorityIndex) == self.currentTerm:
            self.commitUpTo(majorityIndex)

    def submit(self, command, timeout):
        """Append a command, and tell whether it was committed. The wait releases the lock."""
        term = self.currentTerm
        self.log.append(pb.LogEntry(term=term, command=command))
        index = self.log.lastIndex
        self.advanceCommitIndex()  # a server that is alone is its own majority
        self.replicateToAll()

        def isSettled():
            replaced = not self.log.contains(index, term)
            return replaced or self.lastApplied >= index or self.suspended

        self.lock.wait_for(isSettled, timeout)
        return self.lastApplied >= index and self.log.contains(index, term)
