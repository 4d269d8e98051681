"""The three programs: their command lines, and what the gate has found out about them."""

from dataclasses import dataclass, field

from labtools.checks.habits import Role

REGISTRY_PORT = 5000
QUOTES = '""', "“”"  # around the key of `save`; one kind is enough
# Of each command line the task's form comes first; the registry has two. {0} is its port.
REGISTRY = Role(
    "registry",
    ["{host}:{0} {m}", "{0} {m}", "{host} {0} {m}", "{m} {host}:{0}", "{m} {0}"],
    [REGISTRY_PORT],
    {"port": ["{0}"], "host|ip|addr|listen|node": ["{host}:{0}"], r"-m\b|bit|size": ["{m}"]},
    words=["PORT"],
)
NODE = Role(
    "node",
    [
        "{host}:{0} {host}:{port}",
        "{host}:{port} {host}:{0}",
        "{host}:{0} {port}",
        "{0} {port}",
        "{host} {0} {host} {port}",
        "{host}:{port}",
    ],
    [REGISTRY_PORT],
    {
        "reg.*port": ["{0}"],
        "reg": ["{host}:{0}"],
        "port": ["{port}"],
        "host|ip|addr|listen|node": ["{host}:{port}"],
    },
    words=["REGISTRY"],
)


@dataclass
class Habits:
    """What the gate has found out.

    Args:
        no_node: what was expected and what was seen, if no node has started.
        wants_nodes: the registry has refused a fake node.
        separator: between host and port in `connect`.
        broken: the commands for which the client does not make its call.
        direct: the full names of the RPCs that the grader can call just as the client does, and
            whose replies it can read with certainty. By command; "get_info" is the node's, and
            "list" the registry's. They save the start of a client in most checks.
        other_lists: the fields of the registry's list that do not have its nodes.
        wrong_get: the reply of a `get` that has a verdict, but not True and a stored key's text.
        fewest_nodes: 2 if a key can be saved in a ring of two, but not in a ring of one.
    """

    no_node: tuple[str, str] | None = None
    wants_nodes: bool = False
    separator: str = ":"
    quotes: str = QUOTES[0]
    broken: set[str] = field(default_factory=set)
    direct: dict[str, str] = field(default_factory=dict)
    other_lists: list[str] = field(default_factory=list)
    wrong_get: str = ""
    fewest_nodes: int = 1

    @property
    def read(self) -> str:
        """The command that tells most about a key."""
        return "get" if "get" in self.direct else "find"
