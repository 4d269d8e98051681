"""Lab 6c, milestone 1: a leader forgets what its peers have confirmed in an earlier term."""

from functools import partial
from typing import Any

from labtools.author import (
    Failed,
    GrpcPeer,
    Scene,
    Unobservable,
    fill,
    pass_time,
    require,
    scenario_of,
)
from labtools.checks.lab06.programs.settings import HEARTBEAT
from labtools.checks.lab06c.disk import writes_survive_a_kill_of_all
from labtools.checks.lab06c.driver.lone import LoneServer
from labtools.checks.lab06c.driver.store import is_append, new_key

_RULE = "each election must reset the next and match indexes"


class _OneOfFive(LoneServer):
    """Server 1 of five. Among three servers, any peer's copy would be a majority."""

    def __init__(self, scene: Scene) -> None:
        super().__init__(scene, size=5)
        self._follower = 0  # the only peer that takes entries
        self._terms: dict[int, int] = {}  # by peer: that of the last AppendEntries to it
        for peer in 2, 3, 4:
            answer = partial(self._answer_as, peer)
            GrpcPeer(scene, self.cluster.ports[peer], answer, self.cluster.lanes[peer])

    def _answer_as(self, peer: int, call: Any) -> Any:
        if not is_append(call):
            return self._answer(call)
        self._terms[peer] = call.request.term
        if peer != self._follower:
            return None
        reply = type(fill(call.method.output_type, []))
        return reply(term=call.request.term, success=True)

    def lead_with(self, follower: int) -> None:
        """Let it win an election, and send its log to server 2."""
        self.become("follower")  # No late reply of the earlier term reaches a leader.
        self._follower = follower
        self.become("leader")
        self.scene.note_step(f"only server {follower} takes its entries")
        expected = f"it sends AppendEntries to server 2: {_RULE}"
        self.until(lambda: self._terms.get(2, 0) >= self.term, expected)


@scenario_of(writes_survive_a_kill_of_all)
def each_election_resets_the_indexes(scene: Scene) -> None:
    """Indexes from an earlier term do harm only if the leader's log has been cut since."""
    try:
        server = _OneOfFive(scene)
        server.write(*"abcd")
        server.lead_with(follower=2)
        pass_time(3 * HEARTBEAT)  # It reads the replies while it still leads.
        reply = server.grader.call("GetVal", key="a")
        require(not reply.success, "two of five servers commit nothing", "they do")
    except (Failed, Unobservable) as obstacle:  # The checks of labs 6 and 6b are about that.
        scene.remark(f"R1 was not tested with five servers, since this step failed: {obstacle}")
        return
    scene.note_step("the next leader replaces its whole log by one entry")
    server.next_term()
    server.log.clear()
    server.write("e")
    server.lead_with(follower=3)
    reply = server.grader.attempt("SetVal", 1, key=new_key(scene), value="a")
    expected = f"no `success`, since only 2 of 5 servers have the entry: {_RULE}"
    server.require(not (reply and reply.success), expected, "`success`")
