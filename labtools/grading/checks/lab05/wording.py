"""A step with its answer, in the words of a report."""

from typing import Any

from labtools.author import RingPicture, Wording
from labtools.grading.checks.lab05.steps import Answer, Ask, Join, Leave, Table


def command(answer: Answer) -> str:
    """Return a request as a user would type it, with the key's id and the node that was asked."""
    step = answer.step
    words = f'"{answer.key}" {answer.text}' if step.command == "save" else answer.key
    return f"{step.command} {words} (id {step.key.id}) at node {step.node}"


def told(answer: Answer) -> str:
    return f"{command(answer)} -> {answer.words}"


def outcome(answer: Answer) -> str:
    """Return the reply to a request, and its route."""
    nodes = ", ".join(map(str, answer.route))
    way = f"went {'in a loop ' if answer.has_looped else ''}through the nodes {nodes}"
    return f"{answer.words}\nThe request {way if answer.route[1:] else f'stayed at node {nodes}'}."


class ChordWording(Wording):
    def line(self, step: Any, seen: Any) -> str:
        match step:
            case Ask():
                return told(seen.answers[0])
            case Table():
                return f"get_info at node {step.node} -> {seen.words}"
            case Join():
                return "start a node" + ("" if seen.words else f" -> node {seen.ids[0]} joins")
            case Leave():
                then = "".join(f", and at once {command(it)}" for it in seen.answers)
                return f"press Ctrl-C in node {step.node}{then}"
        return (
            f"{len(seen.answers)} requests of concurrent clients, with {step.fault} between nodes"
        )

    def picture(self, state: Any, history: list[tuple[Any, Any]]) -> RingPicture | None:
        step, seen = history[-1]
        if not isinstance(step, Ask):
            return None
        ring, k, answer = state.ring, step.key.id, seen.answers[0]
        caption = f"The key {answer.key} has the id {k}, which node {ring.successor(k)} owns."
        return RingPicture(caption, ring.size, sorted(ring.nodes), k, list(answer.route))
