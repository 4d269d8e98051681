"""The checks of save, find and remove in a ring that does not change."""

import functools

from labtools.author import Scene, check, require
from labtools.grading.checks.lab05 import rules, walks
from labtools.grading.checks.lab05.programs import Habits
from labtools.grading.checks.lab05.walks import judge, main_walk, walked

_BASICS = "save_goes_to_the_owner", "find_is_the_same_everywhere"
_REMOVES = "removed_key_is_gone", "missing_key_is_not_found"
_walked = functools.partial(check, requirement="R11", milestone=3, batch="walk", outcome=rules.LOST)


@_walked(points=9, requirement="R9", name="save stores a key on its owner, whichever node is asked")
def save_goes_to_the_owner(scene: Scene) -> None:
    """A key belongs to the successor of its id, adler32(key) mod 2^m."""
    judge(scene, rules.SAVES)


@_walked(
    points=5,
    name="Concurrent clients see one dictionary",
    excused_by=[*_BASICS, *_REMOVES, "second_save_of_a_key_fails", "keys_of_one_id_do_not_collide"],
    outcome=rules.IMPOSSIBLE_ANSWERS,
)
def concurrent_clients_see_one_dictionary(scene: Scene) -> None:
    """Clients at different nodes get the answers of one dictionary, however late the calls are."""
    scene.once(main_walk).require(rules.ONE_DICTIONARY)


@check(
    points=2,
    requirement="R9",
    milestone=3,
    name="A large ring and a full ring work",
    excused_by=[*_BASICS, "finger_tables_are_right", "ids_are_those_of_the_example"],
)
def larger_ring_works(scene: Scene) -> None:
    """Nodes and keys have ids below 2^m, for the m that the registry was given."""
    for plan in (walks.FULL, walks.FULL._replace(m=scene.random.randint(6, 8))):
        walked(scene, plan).require(rules.FINGERS, rules.PREDECESSOR, rules.SAVES, rules.FINDS)


@_walked(points=6, name="find names the owner, whichever node is asked", excused_by=_BASICS[0])
def find_is_the_same_everywhere(scene: Scene) -> None:
    """find returns True and the id of the node that has the key."""
    judge(scene, rules.FINDS)


@_walked(
    points=5,
    name="A removed key is gone and can be saved again",
    excused_by=[*_BASICS, "missing_key_is_not_found"],
    outcome=rules.CAME_BACK,
)
def removed_key_is_gone(scene: Scene) -> None:
    """remove deletes the key, and returns True and the id of its owner."""
    judge(scene, rules.REMOVES)


@_walked(
    points=4,
    name="A key that was never saved is not found or removed",
    outcome=rules.IMPOSSIBLE_ANSWERS,
)
def missing_key_is_not_found(scene: Scene) -> None:
    """find and remove return False for a key that is not stored."""
    judge(scene, rules.MISSES)


@_walked(points=4, name="A key that exists is not saved again")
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
    walked(scene, walks.ALONE).require(rules.SAVES, rules.FINDS)
    reply = scene.known(Habits).wrong_get
    require(not reply, "get of a key that is saved: True and its text (R11)", reply, certain=True)


@_walked(points=2, requirement="R9", name="Keys with the same id are all kept")
def keys_of_one_id_do_not_collide(scene: Scene) -> None:
    """Different keys may have the same id."""
    judge(scene, rules.SHARES)
