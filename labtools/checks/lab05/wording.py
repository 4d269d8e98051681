"""A step with its answer, in the words of a report."""

from labtools.author import RingPicture
from labtools.checks.lab05.steps import Answer
from labtools.checks.lab05.topology import Topology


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
    if len(answer.route) <= 1:
        way = f"stayed at node {nodes}"
    elif answer.has_looped:
        way = f"went in a loop through the nodes {nodes}"
    else:
        way = f"went through the nodes {nodes}"
    return f"{answer.words}\nThe request {way}."


def picture(ring: Topology, answer: Answer) -> RingPicture:
    k = answer.step.key.id
    caption = f"The key {answer.key} has the id {k}, which node {ring.successor(k)} owns."
    return RingPicture(caption, ring.size, sorted(ring.nodes), k, list(answer.route))
