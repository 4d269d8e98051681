"""A variation of lab 6: some of its checks, with other times and messages, and one more check."""

from labtools.author import Cluster, Lab, Scene, Variation, check, require, setting_up, wait

# These two are as in solution/node.py and TASK.md.
ELECTION_TIMEOUT = (2, 4)  # s
HEARTBEAT = 0.5  # s
CONFIG = "nodes.conf"
LINE = "{id} {host} {port}"

lab = Lab(
    "raft",
    programs={"server": "node.py ID"},
    varies=Variation(
        "6",
        task_edition="1.6.0",  # TASK.md has the rules of lab 6 as of this release, in any words.
        checks={
            "old_terms_are_refused": (5, "R1"),
            "higher_term_of_a_leader_is_adopted": (5, "R1"),
            "one_vote_in_a_term": (15, "R2"),
            "heartbeats_reset_the_timer": (10, "R4"),
            "candidate_asks_every_peer": (10, "R5"),
            "one_leader_is_elected": (10, "R6"),
            "five_servers_need_three": (5, "R6"),
            "heartbeats_are_sent_every_50_ms": (5, "R7"),  # It expects HEARTBEAT, despite its name.
            "never_two_leaders_in_a_term": (10, "R8"),
            "all_know_the_leader": (5, "R9"),
            "suspended_server_is_silent": (10, "R10"),
        },
        election_timeout=ELECTION_TIMEOUT,
        heartbeat=HEARTBEAT,
        config=CONFIG,
        config_line=LINE,
        leader_address=False,
    ),
)


def await_leader(nodes: Cluster, ids: list[int], expected: str) -> int:
    """Wait until these nodes all name the same one of them, and return its id."""
    named: dict[int, int] = {}

    def agree() -> bool:
        named.update({i: nodes.grpc(i).call("GetLeader").leader_id for i in ids})
        return len(set(named.values())) == 1 and named[ids[0]] in ids

    # A split vote costs two timeouts, and may happen twice.
    have_agreed = wait(agree, timeout=6 * ELECTION_TIMEOUT[1], every=HEARTBEAT)
    seen = ", ".join(f"server {i} names {named[i]}" for i in ids)
    require(have_agreed, expected, seen)
    return named[ids[0]]


@check(points=10, requirement="R8", milestone=4)
def all_agree_after_a_partition(scene: Scene) -> None:
    """A leader that is cut off is replaced, and all agree once the network heals."""
    nodes = Cluster(scene, "server", 3, config=CONFIG, config_line=LINE)
    everyone = [0, 1, 2]
    with setting_up():
        old = await_leader(nodes, everyone, "all three name one leader")
    scene.network.isolate(f"server {old}")
    others = [i for i in everyone if i != old]
    await_leader(nodes, others, f"a new leader while server {old} is cut off")
    scene.network.heal()
    await_leader(nodes, everyone, "all three name one leader after the network has healed")
