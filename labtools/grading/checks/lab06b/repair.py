"""Lab 6b, milestone 3: logs are repaired, and votes look at the log."""

from labtools.author import Scene, check
from labtools.grading.checks.lab06b import rules
from labtools.grading.checks.lab06b.rules import DIVERGENCE, LOSS
from labtools.grading.checks.lab06b.store import CAUSES, OF_TRIALS, StoreCluster, pair
from labtools.grading.checks.lab06b.walks import judge


@check(
    points=3,
    requirement="R7",
    milestone=3,
    name="A follower refuses entries that do not fit its log",
    batch="walk",
    outcome=DIVERGENCE,
)
def follower_refuses_a_gap(scene: Scene) -> None:
    """AppendEntries fails when the follower lacks the previous entry."""
    judge(scene, rules.NO_GAP)


@check(
    points=2,
    requirement="R7",
    milestone=3,
    name="A follower compares the term of the previous entry",
    outcome=DIVERGENCE,
    batch="walk",
)
def follower_compares_the_previous_term(scene: Scene) -> None:
    """AppendEntries fails when the previous entry has another term."""
    judge(scene, rules.PREVIOUS_TERM)


@check(
    points=1,
    requirement="R5",
    milestone=3,
    name="A follower commits no entry that the leader has not confirmed",
    batch="walk",
    outcome=DIVERGENCE,
    excused_by="no_commit_without_a_majority",
)
def follower_commits_only_confirmed_entries(scene: Scene) -> None:
    """A follower's commit index stops at the last entry that the request confirms."""
    judge(scene, rules.CONFIRMED_ONLY)


@check(
    points=1,
    requirement="R9",
    milestone=3,
    name="A repeated request deletes no later entry",
    outcome=LOSS,
    batch="walk",
    excused_by=OF_TRIALS,
)
def repeated_request_deletes_nothing(scene: Scene) -> None:
    """A follower keeps entries that do not conflict, and appends none twice."""
    judge(scene, rules.KEEPS)


@check(
    points=5,
    requirement="R9",
    milestone=3,
    name="Conflicting entries are replaced",
    outcome=LOSS,
    batch="walk",
    excused_by=OF_TRIALS,
)
def conflicting_entries_are_replaced(scene: Scene) -> None:
    """An entry that conflicts with the leader's is deleted, with all after it."""
    judge(scene, rules.CONFLICTS)


@check(
    points=6,
    requirement="R10",
    milestone=3,
    name="A candidate with an outdated log gets no vote",
    batch="walk",
    outcome=LOSS,
)
def no_vote_for_a_shorter_log(scene: Scene) -> None:
    """A server votes only for a log that is at least as up to date as its own."""
    judge(scene, rules.UP_TO_DATE)


@check(
    points=3,
    requirement="R4",
    milestone=3,
    name="Copies of an earlier term's entry commit nothing",
    outcome=LOSS,
    batch="walk",
    excused_by="no_commit_without_a_majority",
)
def earlier_terms_are_not_counted(scene: Scene) -> None:
    """A leader commits only by copies of an entry of its own term, and by replies of that term."""
    judge(scene, rules.OWN_TERM)


@check(
    points=7,
    requirement="R8",
    milestone=3,
    name="A restarted follower gets the whole log",
    batch="walk",
    excused_by=OF_TRIALS,
)
def lagging_log_is_repaired(scene: Scene) -> None:
    """After a refusal the leader sends from an earlier index."""
    judge(scene, rules.REPAIRS)


@check(
    points=5,
    requirement="R10",
    milestone=3,
    name="A committed value survives its leader",
    outcome=LOSS,
    excused_by=CAUSES,
)
def values_survive_the_leader(scene: Scene) -> None:
    """A new leader has every committed value."""
    store = StoreCluster(scene)
    pairs, cluster = [store.begin()], store.cluster
    lagging, other = store.followers
    if cluster.relayed:
        cluster.allow(lambda it: lagging not in it[:2], f"server {lagging} is cut off")
        store.followers = [other]
        pairs += [store.set(*pair(scene)) for _ in range(2)]
    cluster.kill(store.leader)
    if cluster.relayed:  # the server that lacks committed entries gets the first chance
        (other,) = cluster.others(lagging)
        if not cluster.favour(lagging, [other]):
            store.elect(other, lagging)
        cluster.heal()
    store.follow_the_leader()
    store.audit(pairs)
