"""Lab 6c, milestone 2: compare-and-set, which a retry applies once.

A scenario only makes the calls. `judge` then compares all their answers with spec.py.
"""

from labtools.author import Scene, check
from labtools.grading.checks.lab06c.driver.store import Store, Write, new_key

WRONG_SWAP = "a compare-and-set that does not do what it answers"
TWICE = "a write that is applied twice"
_ONCE = "a retry changes nothing, and gets the result of the first try"


@check(
    points=7,
    requirement="R6",
    milestone=2,
    name="CompareAndSet works",
    outcome=WRONG_SWAP,
    starts_early=True,
)
def swaps_only_the_expected_value(scene: Scene) -> None:
    """CompareAndSet creates, changes or deletes a key only if that has the expected value."""
    store = Store(scene)
    client = store.client()
    for expected, value in [
        ("", "x"),  # refused: an absent key is not empty
        (None, "a"),
        (None, "x"),  # refused
        ("b", None),  # refused
        ("a", ""),
        (None, "x"),  # refused: an empty key is not absent
        ("", None),
        (None, "b"),
    ]:
        client.swap(expected, value).send()
    client.swap("b", "c").send_once((store.leader() + 1) % 3)  # A follower may refuse.
    store.client().probe("c")
    store.judge("CompareAndSet swaps if, and only if, the key has the expected value", WRONG_SWAP)


@check(points=5, requirement="R7", milestone=2, name="One of two rivals wins", outcome=WRONG_SWAP)
def one_of_two_rivals_swaps(scene: Scene) -> None:
    """Of two clients that try to change the same value at once, exactly one swaps."""
    store = Store(scene)
    one, other = store.client(), store.client()
    one.swap(None, "free").send()
    store.overlap(one.swap("free", "a"), other.swap("free", "b"))
    one.probe("a")
    store.judge("exactly one of the two swaps, and the key has its value", WRONG_SWAP)


@check(points=6, requirement="R8", milestone=2, name="A retry is applied once", outcome=TWICE)
def retry_gets_the_first_result(scene: Scene) -> None:
    """A retry of a write changes nothing and gets the first result; an older write is ignored."""
    store = Store(scene)
    writes = _write_and_undo(store)
    _retry(store, writes)
    client, old = writes[0].client, writes[0]
    (plain := client.set(store.key, "d")).send()
    store.client().swap("d", "a").send()
    plain.send()
    old.send_once(store.leader())
    client.probe("a")
    store.judge(_ONCE, TWICE)


@check(
    points=5,
    requirement="R9",
    milestone=2,
    name="A retry may meet its first try in the log",
    outcome=TWICE,
)
def retry_before_the_commit(scene: Scene) -> None:
    """A retry that arrives before its first try is committed is not applied again."""
    store = Store(scene)
    one, other = store.client(), store.client()
    one.swap(None, "a").send()
    write = one.swap("a", "b")
    store.overlap(write, other.swap("b", "a"), write)
    other.probe("b")
    store.judge(_ONCE, TWICE)


@check(points=5, requirement="R9", milestone=2, name="A new leader knows a retry", outcome=TWICE)
def retry_at_a_new_leader(scene: Scene) -> None:
    """A retry gets the first result also from a server that was a follower at the first try."""
    store = Store(scene)
    writes = _write_and_undo(store)
    store.kill(store.leader())
    _retry(store, writes)


@check(points=4, requirement="R9", milestone=2, name="A retry outlives a restart", outcome=TWICE)
def retry_after_a_restart(scene: Scene) -> None:
    """A retry gets the first result also after a kill of all servers."""
    store = Store(scene)
    writes = _write_and_undo(store)
    store.kill_all_at_rest()
    store.cluster.start(0, 1, 2)
    _retry(store, writes)


def _write_and_undo(store: Store) -> list[Write]:
    """Return a write that has swapped and one that has not. Both would swap if applied again."""
    other = store.client()
    writes = [store.client().swap("a", "b"), store.client().swap("a", "c")]
    for write in other.swap(None, "a"), *writes, other.swap("b", "a"):
        write.send()
    return writes


def _retry(store: Store, writes: list[Write]) -> None:
    # After a new write the leader has applied all earlier ones, however it looks for duplicates.
    store.client().set(new_key(store.scene), "new").send()
    for write in writes:
        write.send()
    store.client().probe("a")
    store.judge(_ONCE, TWICE)
