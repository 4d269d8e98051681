"""The checks of save, find and remove in a ring that does not change."""

from labtools.author import Rule, Scene, check
from labtools.grading.checks.lab05 import rules, walks
from labtools.grading.checks.lab05.programs import Habits
from labtools.grading.checks.lab05.walks import judge, main_walk, walked


@check(
    points=9,
    requirement="R9",
    milestone=3,
    name="save stores a key on its owner, whichever node is asked",
    outcome=rules.LOST,
    batch="walk",
)
def save_goes_to_the_owner(scene: Scene) -> None:
    """A key belongs to the successor of its id, adler32(key) mod 2^m."""
    judge(scene, rules.SAVES)


@check(
    points=5,
    requirement="R11",
    milestone=3,
    name="Concurrent clients see one dictionary",
    excused_by=[
        save_goes_to_the_owner,
        "find_is_the_same_everywhere",
        "removed_key_is_gone",
        "missing_key_is_not_found",
        "second_save_of_a_key_fails",
        "keys_of_one_id_do_not_collide",
    ],
    outcome=rules.IMPOSSIBLE_ANSWERS,
    batch="walk",
)
def concurrent_clients_see_one_dictionary(scene: Scene) -> None:
    """Clients at different nodes get the answers of one dictionary, however late the calls are."""
    scene.once(main_walk).require(rules.ONE_DICTIONARY)


@check(
    points=2,
    requirement="R9",
    milestone=3,
    name="Rings with m=8 and m=2 work",
    excused_by=[
        save_goes_to_the_owner,
        "finger_tables_are_right",
        "find_is_the_same_everywhere",
        "ids_are_those_of_the_example",
    ],
)
def larger_ring_works(scene: Scene) -> None:
    """Nodes and keys have ids below 2^m, for the m that the registry was given."""
    for plan in walks.SIZES:
        _other_ring(scene, plan, rules.FINGERS, rules.SAVES, rules.FINDS)


def _other_ring(scene: Scene, plan: walks.Plan, *which: Rule) -> None:
    """Judge rules of the main walk in another ring. A harm is the main walk's to report."""
    walked(scene, plan).require(*which, unless=which)


@check(
    points=6,
    requirement="R11",
    milestone=3,
    name="find names the owner, whichever node is asked",
    excused_by=save_goes_to_the_owner,
    outcome=rules.LOST,
    batch="walk",
)
def find_is_the_same_everywhere(scene: Scene) -> None:
    """find returns True and the id of the node that has the key."""
    judge(scene, rules.FINDS)


@check(
    points=5,
    requirement="R11",
    milestone=3,
    name="A removed key is gone and can be saved again",
    excused_by=[save_goes_to_the_owner, find_is_the_same_everywhere, "missing_key_is_not_found"],
    outcome=rules.CAME_BACK,
    batch="walk",
)
def removed_key_is_gone(scene: Scene) -> None:
    """remove deletes the key, and returns True and the id of its owner."""
    judge(scene, rules.REMOVES)


@check(
    points=4,
    requirement="R11",
    milestone=3,
    name="A key that was never saved is not found or removed",
    outcome=rules.IMPOSSIBLE_ANSWERS,
    batch="walk",
)
def missing_key_is_not_found(scene: Scene) -> None:
    """find and remove return False for a key that is not stored."""
    if not scene.once(main_walk).tried[rules.SAVES]:  # To refuse everything is not enough.
        judge(scene, rules.SAVES)
    judge(scene, rules.MISSES)


@check(
    points=4,
    requirement="R11",
    milestone=3,
    name="A key that exists is not saved again",
    outcome=rules.LOST,
    batch="walk",
)
def second_save_of_a_key_fails(scene: Scene) -> None:
    """save returns False for a key that is stored, and the key keeps its text."""
    judge(scene, rules.REFUSES)
    if scene.known(Habits).read != "get" and scene.milestone in (0, 4, 5):
        walk = walked(scene, walks.REFUSED_TEXT)  # Without `get`, only a handoff shows the text.
        if rules.REFUSES in walk.broken:
            walk.require(rules.REFUSES)


@check(points=3, requirement="R9", milestone=3, name="A ring of one node works")
def ring_of_one_works(scene: Scene) -> None:
    """The only node of a ring owns every key."""
    _other_ring(scene, walks.ALONE, rules.SAVES, rules.FINDS)


@check(
    points=2,
    requirement="R9",
    milestone=3,
    name="Keys with the same id are all kept",
    outcome=rules.LOST,
    batch="walk",
)
def keys_of_one_id_do_not_collide(scene: Scene) -> None:
    """Different keys may have the same id."""
    judge(scene, rules.SHARES)
