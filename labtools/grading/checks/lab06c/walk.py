"""Lab 6c: clients compete for a key while leaders are killed, as a net for what scenarios miss."""

import functools
from typing import Any

from labtools.author import GRADER, Failed, Scene
from labtools.grading.checks.lab06c import spec
from labtools.grading.checks.lab06c.driver.store import Client, Store, is_append, new_key

_KILLS = 2
_SWAPS = 2  # that each of two clients tries around each kill


def swap_through_kills(scene: Scene) -> None:
    store, key = Store(scene), new_key(scene)
    clients = store.client(), store.other
    clients[0].swap(key, None, "first").send()
    for kill in range(_KILLS):
        store.cluster.start(*{0, 1, 2}.difference(store.cluster.alive))
        values = {it: [f"{kill}.{it.id}.{k}" for k in range(_SWAPS)] for it in clients}
        _kill_the_sender(store, scene.random.choice(values[clients[0]]))
        scene.concurrently(*(functools.partial(_swap, key, *it) for it in values.items()))
    clients[0].read(key)
    if found := spec.first_wrong([it for it in store.cluster.operations if it.sender != GRADER]):
        raise Failed("a single dictionary", "{}, but must be {}".format(*found), certain=True)


def _kill_the_sender(store: Store, value: str) -> None:
    def has_it(call: Any) -> bool:
        return is_append(call) and any(entry.value == value for entry in call.request.entries)

    store.cluster.kill_at(has_it, f"the entry with {value}")


def _swap(key: str, client: Client, values: list[str]) -> None:
    for value in values:
        client.swap(key, client.read(key), value).send()
