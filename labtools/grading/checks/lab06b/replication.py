"""Lab 6b, milestone 2: entries are sent, committed and applied."""

from labtools.author import Scene, check
from labtools.grading.checks.lab06b import rules
from labtools.grading.checks.lab06b.rules import DIVERGENCE, LOSS
from labtools.grading.checks.lab06b.store import CAUSES, OF_TRIALS, StoreCluster, pair
from labtools.grading.checks.lab06b.walks import judge


@check(
    points=8,
    requirement="R4",
    milestone=2,
    name="Nothing is committed without a majority",
    outcome=LOSS,
    batch="walk",
)
def no_commit_without_a_majority(scene: Scene) -> None:
    """No server applies an entry that no majority has."""
    judge(scene, rules.NEEDS_MAJORITY)


@check(
    points=3,
    requirement="R2",
    milestone=2,
    name="SetVal does not return True early",
    outcome=LOSS,
    batch="walk",
)
def true_means_committed(scene: Scene) -> None:
    """SetVal returns True when its entry is committed, and not before."""
    judge(scene, rules.TRUE_AFTER_COMMIT)


@check(
    points=7,
    requirement="R3",
    milestone=2,
    name="A value that is set at the leader is sent on and can be read",
    batch="walk",
    outcome=LOSS,
)
def value_is_set_and_read(scene: Scene) -> None:
    """The leader sends a new entry to its peers in AppendEntries."""
    judge(scene, rules.SENDS)


@check(
    points=2,
    requirement="R2",
    milestone=2,
    name="A value may be any word",
    batch="cluster",
    excused_by=CAUSES,
)
def values_are_words(scene: Scene) -> None:
    """Keys and values are strings without blanks."""
    store = StoreCluster(scene)
    for value in ("x", "Казань", "long" * 2000):
        store.set_and_read(pair(scene)[0], value)


@check(
    points=4,
    requirement="R6",
    milestone=2,
    name="GetVal of an unknown key fails, and adds no entry",
    batch="walk",
    outcome=LOSS,
)
def missing_key_has_no_value(scene: Scene) -> None:
    """GetVal returns False for a key without a value, and leaves the log alone."""
    judge(scene, rules.READS)


@check(
    points=7,
    requirement="R5",
    milestone=2,
    name="Every server applies the entries in order",
    outcome=DIVERGENCE,
    batch="walk",
)
def followers_apply_in_order(scene: Scene) -> None:
    """Each server applies committed entries to its own store, in the order of the log."""
    judge(scene, rules.TAKES, rules.APPLIES)


@check(points=6, requirement="R4", milestone=2, name="A majority is enough to commit", batch="walk")
def majority_is_enough(scene: Scene) -> None:
    """An entry is committed when more than half of all servers have it."""
    judge(scene, rules.BARE_MAJORITY)


@check(
    points=4,
    requirement="R4",
    milestone=2,
    name="Entries are committed when a majority answers again",
    batch="walk",
    outcome=LOSS,
    excused_by=OF_TRIALS,
)
def waiting_entries_are_committed_later(scene: Scene) -> None:
    """An entry without a majority stays in the leader's log until it has one."""
    judge(scene, rules.ENTRIES_WAIT)


@check(
    points=1,
    requirement="R3",
    milestone=2,
    name="A reply confirms only the entries of its request",
    outcome=LOSS,
    batch="walk",
    excused_by=no_commit_without_a_majority,
)
def reply_counts_only_for_what_was_sent(scene: Scene) -> None:
    """Success moves the match index to the last entry that the request carried."""
    judge(scene, rules.OWN_REQUEST)
