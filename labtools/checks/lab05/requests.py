"""Give commands for keys to the nodes of a ring, and read their answers and routes."""

import re
import time
from collections import defaultdict

from labtools.author import Call, wait
from labtools.checks.lab05 import traffic
from labtools.checks.lab05.answers import Result, has_key, is_about, is_refusal, ports_in, quoted
from labtools.checks.lab05.client import ANSWER_TIME, Client
from labtools.checks.lab05.cluster import Cluster, Node
from labtools.checks.lab05.programs import Habits
from labtools.checks.lab05.steps import Answer, Ask, Key

_TIMEOUT = 0.9  # s after which a False may mean that a node has given up on a call
_TRANSIENT_ERROR = (
    r"(?i)unavail|unreach|deadline|time.?out|timed out|connect|rpc|busy|ready|retry|again"
)


class Requests:
    """The requests of all clients of one ring."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._habits = cluster.scene.known(Habits)
        self.words: dict[Key, str] = {}
        self.stored: dict[Key, list[str]] = {}  # the texts of its saves, the accepted one first
        self.has_hung = False
        # By lane. Nodes that have left stay here, and one may leave before the first request.
        self._nodes: dict[str, Node] = {node.lane: node for node in cluster.nodes}
        self._in_flight: list[tuple[float, str]] = []
        # The ports that lookups have given to each lane.
        self._looked_up: dict[str, set[int]] = defaultdict(set)
        cluster.scene.network.lose(self._is_looping, "a request that goes in circles is dropped")

    def _is_looping(self, call: Call) -> bool:
        """Tell whether a hop is taken a third time. A loop would take up all threads of a ring."""
        cluster = self._cluster
        request = call.request
        askers = [at for at, key in list(self._in_flight) if request and is_about(request, key)]
        if not askers or not cluster.is_orderly or not cluster.is_between_nodes(call):
            return False
        hop = call.sender, call.receiver, call.requests
        open_calls = [other for other in cluster.calls_between_nodes(min(askers)) if not other.done]
        times = sum((other.sender, other.receiver, other.requests) == hop for other in open_calls)
        return times > 2 * len(askers)

    def ask(self, step: Ask, client: Client | None = None) -> Answer:
        """Give a command. Each save has a text of its own."""
        cluster = self._cluster
        node = self._cluster.node(step.node)
        if step.key not in self.words:
            self.words.setdefault(step.key, cluster.key_at(step.key.id))  # Clients may race here.
        key = self.words[step.key]
        values = [key, cluster.word()] if step.command == "save" else [key]
        is_steady = cluster.is_orderly and cluster.is_steady()
        called = time.perf_counter()
        self._in_flight.append((called, key))
        result = (client or cluster.client).attempt(node.front, step.command, *values)
        self._in_flight.remove((called, key))
        returned = time.perf_counter()
        success = result.success
        has_hung = success is None and returned - called > ANSWER_TIME * 0.9
        self.has_hung |= has_hung
        if step.command == "remove" and success:
            self.stored.pop(step.key, None)
        elif step.command == "save" and (success or step.key in self.stored):
            self.stored.setdefault(step.key, []).append(values[1])
        text = values[1] if step.command == "save" else result.wire
        answer = Answer(step, key, success, text, frozenset(result.ids), called=called)
        answer.returned = returned
        answer.words = _in_words(result)
        answer.has_flag = success is not None and result.flag == success
        is_read = step.command in self._habits.direct and result.flag == success
        answer.is_proof = (
            is_read and is_steady and all(member.program.running for member in cluster.nodes)
        )
        answer.asked_registry = any(has_key(call, key) for call in node.polls(called))
        calls = cluster.calls_between_nodes(called)
        self._add_calls(answer, calls)
        answer.calls = [result.call] if result.call else []
        errors = {call.error.partition(":")[0] for call in answer.calls + calls}
        is_late = returned - called >= _TIMEOUT or "DEADLINE_EXCEEDED" in errors
        answer.has_timed_out = is_late and not success
        if result.call and is_steady and not is_late:
            answer.has_raised = "UNKNOWN" in errors
        is_clear = success is not None and not answer.is_doubtful
        is_broken = has_hung or answer.has_raised or answer.has_looped
        answer.is_certain = cluster.is_orderly and (is_clear or is_broken)
        return answer

    def _add_calls(self, answer: Answer, calls: list[Call]) -> None:
        nodes = self._nodes | {node.lane: node for node in self._cluster.nodes}
        self._nodes = nodes
        among = [call for call in calls if call.sender in nodes and call.receiver in nodes]
        hops = [call for call in among if call.request and is_about(call.request, answer.key)]
        for call in calls:
            self._looked_up[call.sender] |= ports_in(call.replies)
        route = traffic.route_of(hops, self._cluster.node(answer.step.node).lane)
        answer.route = tuple(nodes[lane].id for lane in route)
        chosen = (
            hop for hop in hops if nodes[hop.receiver].port not in self._looked_up[hop.sender]
        )
        answer.hops = tuple((nodes[hop.sender].id, nodes[hop.receiver].id) for hop in chosen)
        answer.has_hidden_route = bool(among) and not hops
        if answer.success is False:
            wait(lambda: all(call.done for call in calls), timeout=_TIMEOUT)
            has_failed = any(not (call.returned or is_refusal(call)) for call in calls)
            without_keys = re.sub(r"(?i)\b[^\Waeiou]{8}\b", "", answer.words)
            is_transient = re.search(_TRANSIENT_ERROR, without_keys)
            is_slow = answer.returned - answer.called > _TIMEOUT
            answer.is_doubtful = bool(has_failed or is_transient or is_slow)


def _in_words(result: Result) -> str:
    error = result.call.error if result.call else ""
    if result.success is None and result.call and result.call.replies and not error:
        return f"neither True nor False ({quoted(result.call)})"
    if result.success is None:
        return f"no answer ({error or result})"
    return " ".join((result.wire or error).split())
