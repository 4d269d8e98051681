"""Lab 6c: clients compete for a key while leaders are killed, to catch what scenarios miss."""

import functools
from typing import Any

from labtools.author import GRADER, Failed, Scene
from labtools.checks.lab06c.driver.store import Client, Store, is_append, new_key
from labtools.rules.specs import lab6c as spec

_KILLS = 2
_SWAPS = 2  # that each of two clients tries around each kill


def swap_through_kills(scene: Scene) -> None:
    store = Store(scene)
    key = new_key(scene)
    clients = store.client(), store.other
    clients[0].swap(key, None, "first").send()
    for kill in range(_KILLS):
        store.cluster.start(*{0, 1, 2}.difference(store.cluster.alive))
        values = {}
        for client in clients:
            values[client] = [f"{kill}.{client.id}.{swap}" for swap in range(_SWAPS)]
        _kill_the_sender(store, scene.random.choice(values[clients[0]]))
        swaps = [functools.partial(_swap, key, client, values[client]) for client in clients]
        scene.concurrently(*swaps)
    clients[0].read(key)
    operations = [operation for operation in store.cluster.operations if operation.sender != GRADER]
    if found := spec.first_wrong(operations):
        wrong, right = found
        raise Failed("a single dictionary", f"{wrong}, but must be {right}", certain=True)


def _kill_the_sender(store: Store, value: str) -> None:
    def has_the_value(call: Any) -> bool:
        return is_append(call) and any(entry.value == value for entry in call.request.entries)

    store.cluster.kill_at(has_the_value, f"the entry with {value}")


def _swap(key: str, client: Client, values: list[str]) -> None:
    for value in values:
        current = client.read(key)
        client.swap(key, current, value).send()
