"""A real server of lab 6 between two fake peers, whose answers a test chooses."""

import contextlib
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.lab06.cluster import SERVER, messages, rpc, services, states_of


@dataclass
class FakePeer(services.RaftServicer):
    votes: bool = False
    term: int = 0  # It replies with this term, or with the request's if that is higher.
    asked: dict = field(default_factory=dict)  # by term: (time of arrival, candidate)
    heartbeats: list = field(default_factory=list)  # (time of arrival, term)

    def RequestVote(self, request, context):
        self.asked[request.term] = time.monotonic(), request.candidate_id
        return messages.RequestVoteReply(term=max(self.term, request.term), result=self.votes)

    def AppendEntries(self, request, context):
        self.heartbeats.append((time.monotonic(), request.term))
        return messages.AppendEntriesReply(term=max(self.term, request.term), success=True)


class Surrounded:
    """Server 0 of three. `peers` are the fake servers 1 and 2, which refuse their votes."""

    def __init__(self, spawn, folder, stack: contextlib.ExitStack):
        self.peers = [FakePeer(), FakePeer()]
        ports = [free_port()]
        pool = stack.enter_context(ThreadPoolExecutor(4))
        for peer in self.peers:
            server = rpc.grpc.server(pool)
            services.add_RaftServicer_to_server(peer, server)
            ports.append(server.add_insecure_port("127.0.0.1:0"))
            server.start()
            stack.callback(lambda server=server: server.stop(None).wait())
        lines = [f"{member} 127.0.0.1 {port}\n" for member, port in enumerate(ports)]
        (folder / "config.conf").write_text("".join(lines))
        self.script = spawn(SERVER, 0, cwd=folder)
        self.script.expect("I am a candidate. Term: 3$")
        channel = stack.enter_context(rpc.open_channel(f"127.0.0.1:{ports[0]}"))
        self._stub = services.RaftStub(channel)

    def later_term(self) -> int:
        """Return a term that the server's own elections do not reach during a test."""
        return states_of([self.script])[0][1] + 1000

    def heartbeat(self, term: int):
        """Send a heartbeat of server 1, and return the reply."""
        request = messages.AppendEntriesRequest(term=term, leader_id=1)
        return self._stub.AppendEntries(request, timeout=20)

    def request_vote(self, term: int, candidate: int = 1):
        """Ask for a candidate whose log is newer than the server's, and return the reply."""
        request = messages.RequestVoteRequest(
            term=term, candidate_id=candidate, last_log_index=1, last_log_term=term - 1
        )
        return self._stub.RequestVote(request, timeout=20)

    def follow(self) -> int:
        """Make it a follower in a new term; return that term."""
        term = self.later_term()
        self.heartbeat(term)
        self.script.expect(f"^I am a follower. Term: {term}$")
        return term

    def lead(self) -> int:
        """Let one peer vote for it; return the term that it wins."""
        self.follow()
        self.peers[0].votes = True
        return int(self.script.expect(r"^I am a leader. Term: (\d+)$")[1])

    def time_to_election(self) -> float:
        """Return the seconds from a heartbeat to the server's next request for a vote."""
        begun = time.monotonic()
        term = self.follow()
        asked = self.peers[0].asked

        def later_terms():
            return [asked_term for asked_term in list(asked) if asked_term > term]

        later = wait_until(later_terms, "an election")
        arrival, _candidate = asked[later[0]]
        return arrival - begun
