"""Lab 6c, milestone 2: compare-and-set, which a retry applies once.

A scenario only makes the calls. `judge` then compares all their answers with the specification.
"""

from contextlib import AbstractContextManager
from functools import partial
from itertools import product

from labtools.author import Scene, check, relying_on, setting_up
from labtools.checks.lab06.driver.delays import LONG
from labtools.checks.lab06b.driver.store import LOSS
from labtools.checks.lab06c.driver.row import ANY, Kind, Row
from labtools.checks.lab06c.driver.store import Store

WRONG_SWAP = "a compare-and-set that does not do what it answers"
TWICE = "a write that is applied twice"
_SWAPPED = "CompareAndSet swaps if, and only if, the key has the expected value"
_ONCE = "a retry changes nothing, and gets the result of the first try"
_OWN = "a write gets `success` only once its own entry is committed and applied"

VALUES = None, "", "a"  # None stands for an absent value.
# A kind of write is the key's value before, the expected value, and the new one.
SET = ("a", ANY, "b")
CHANGE = ("a", "a", "b")
REFUSED = ("a", "c", "b")
RESULTS: list[Kind] = [SET, CHANGE, REFUSED]
RARE: list[Kind] = [(None, None, ""), ("", "", None)]  # with deletes and empty values
COMPARISONS = [*product(VALUES, VALUES, ["b"]), ("a", "A", "b")]
REMOVALS = ("a", "a", ""), ("a", "a", None), ("a", None, None)
SWAPS = "swaps_only_the_expected_value"
RETRIES = "retry_gets_the_first_result"
_swap_check = partial(check, milestone=2, outcome=WRONG_SWAP)
_check = partial(check, milestone=2, outcome=TWICE, starts_early=True)


@_swap_check(points=7, requirement="R6", name="CompareAndSet works", starts_early=True)
def swaps_only_the_expected_value(scene: Scene) -> None:
    """CompareAndSet creates, changes or deletes a key only if that has the expected value. A write
    gets `success` only for its own entry.
    """
    store = Store(scene)
    store.each(product([SET, *COMPARISONS, *REMOVALS]), _swaps)
    rows = _sent_to_a_deposed_leader(store)
    store.each(product(rows), lambda _, row: row.judge(_OWN, LOSS))
    row = Row(store, ("", "", None))
    row.write.send()
    store.require_kept({row.key: None}, "GetVal finds no value for a deleted key")
    store.each(product([(None, None, None)]), _swaps)


def _swaps(store: Store, kind: Kind) -> None:
    row = Row(store, kind)
    row.send_through_a_follower()
    row.judge(_SWAPPED, WRONG_SWAP)


def _sent_to_a_deposed_leader(store: Store) -> list[Row]:
    """Return writes that have timed out, and later ones whose entries were replaced."""
    old = store.leader()
    store.isolate(old)
    first = [Row(store, SET), Row(store, CHANGE)]
    later = [Row(store, SET), Row(store, CHANGE)]
    store.scene.concurrently(*(partial(row.write.send_once, old) for row in first))
    delay = store.measure_delay()
    waiting = [store.begin(row.write.send_once, old) for row in later]
    for _ in later:  # The new leader's log grows beyond their indexes.
        store.settle()
    store.heal()
    store.scene.concurrently(*(write.result for write in waiting))
    store.scene.is_in_doubt |= delay() > LONG  # They may have timed out before they were replaced.
    return first + later


@_swap_check(points=5, requirement="R7", name="One of two rivals wins", batch="races")
def one_of_two_rivals_swaps(scene: Scene) -> None:
    """Of two clients that try to change the same value at once, exactly one swaps."""
    store = Store.shared(scene)
    store.each([(None, "b"), ("a", "b")], _compete)
    with relying_on(scene, SWAPS):
        store.each([("", None)], _compete)


def _compete(store: Store, old: str | None, new: str | None) -> None:
    row = Row(store, (old, old, new))
    store.overlap(row.key, row.write, store.other.swap(row.key, old, "c"))
    row.judge("exactly one of the two swaps, and the key has its value", WRONG_SWAP)


@_check(points=6, requirement="R8", name="A retry is applied once", batch="retries")
def retry_gets_the_first_result(scene: Scene) -> None:
    """A retry of a write changes nothing and gets the first result; an older write is ignored."""
    store = Store.shared(scene)
    store.each(product(RESULTS), _retry_twice)
    store.each([(SET, True), (CHANGE, False)], _is_overtaken)
    store.each([(SET, 0), (CHANGE, 1)], _has_no_session)
    with relying_on(scene, SWAPS):
        store.each(product(RARE), _retry_twice)


def _retry_twice(store: Store, kind: Kind) -> None:
    row = _written_and_undone(store, kind)
    row.send_through_a_follower()
    row.write.send()
    row.judge(_ONCE, TWICE)


def _is_overtaken(store: Store, kind: Kind, was_applied: bool) -> None:
    row = _written_and_undone(store, kind) if was_applied else Row(store, kind)
    later = row.client.swap(row.key, "b", "c")
    later.send()
    row.write.send_once(store.leader())
    before, _, _ = kind
    store.other.swap(row.key, before, "b").send()
    later.send()
    row.judge("an older write changes nothing, nor does a retry after it", TWICE)


def _has_no_session(store: Store, kind: Kind, sequence: int) -> None:
    row = Row(store, kind)
    row.write.fields.update(client_id=0, sequence=sequence)
    for write in row.write, row.undo(), row.write:
        write.send()
    row.judge("a write with the client id 0 is applied each time", LOSS)


@_check(points=5, requirement="R9", name="A retry may meet its first try in the log", batch="races")
def retry_before_the_commit(scene: Scene) -> None:
    """A retry that arrives before its first try is committed is not applied again."""
    Store.shared(scene).each(product(RESULTS), _retry_at_once)


def _retry_at_once(store: Store, kind: Kind) -> None:
    row = Row(store, kind)
    with _relying(store, row):
        store.overlap(row.key, row.write, row.undo(), row.write)
        row.judge(_ONCE, TWICE)


@_check(points=5, requirement="R9", name="A new leader knows a retry", batch="retries")
def retry_at_a_new_leader(scene: Scene) -> None:
    """A retry gets the first result also from a server that was a follower at the first try."""
    store = Store.shared(scene)
    answered = [_written_and_undone(store, kind) for kind in RESULTS]
    store.change_leader()
    change = answered[RESULTS.index(CHANGE)]
    store.each([(change,)], _retry)
    waiting = [Row(store, kind) for kind in RESULTS]
    store.block_commits()
    for row in waiting:
        store.begin_write(row.key, partial(row.write.send_once, store.leader()))
    store.kill(store.leader())
    store.heal()
    store.settle()  # Now the leader has applied all first tries, however it looks for duplicates.
    store.each(product(answered + waiting), _retry)


@_check(points=4, requirement="R9", name="A retry outlives a restart", batch="races")
def retry_after_a_restart(scene: Scene) -> None:
    """A kill of all servers changes no key, and a retry still gets the first result."""
    store = Store.shared(scene)
    _retry_after_a_restart(store, RESULTS)
    with relying_on(scene, SWAPS):
        _retry_after_a_restart(store, RARE)


def _retry_after_a_restart(store: Store, kinds: list[Kind]) -> None:
    rows = [_written_and_undone(store, kind) for kind in kinds]
    store.restart_all()
    store.settle()
    store.each(product(rows), lambda _, row: row.judge("a restart changes no key", LOSS))
    store.each(product(rows), _retry)


def _written_and_undone(store: Store, kind: Kind) -> Row:
    with setting_up():
        row = Row(store, kind)
        row.write.send()
        row.undo().send()
        store.judge(row.key, _SWAPPED, WRONG_SWAP)
    return row


def _retry(store: Store, row: Row) -> None:
    with _relying(store, row):
        row.write.send()
        row.judge(_ONCE, TWICE)


def _relying(store: Store, row: Row) -> AbstractContextManager[None]:
    """A bug in the retries of only some kinds of write is for the check of R8."""
    checks = [] if row.kind == CHANGE else [RETRIES]
    return relying_on(store.scene, *checks)
