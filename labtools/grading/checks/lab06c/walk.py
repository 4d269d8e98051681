"""Lab 6c: clients compete for a key while leaders are killed, as a net for what scenarios miss."""

import functools
from typing import Any

from labtools.author import Failed, Scene
from labtools.grading.checks.lab06c.driver.store import Client, Store, is_append
from labtools.grading.checks.lab06c.writes import WRONG_SWAP

_KILLS = 2
_SWAPS = 2  # that each of two clients tries around each kill


def swap_through_kills(scene: Scene) -> None:
    try:
        store = Store(scene)
        clients = store.client(), store.client()
        clients[0].swap(None, "first").send()
        for kill in range(_KILLS):
            store.cluster.start(*{0, 1, 2}.difference(store.cluster.alive))
            values = {it: [f"{kill}.{it.id}.{k}" for k in range(_SWAPS)] for it in clients}
            _kill_the_sender(store, scene.random.choice(values[clients[0]]))
            scene.concurrently(*(functools.partial(_swap, store, *it) for it in values.items()))
        clients[0].read(store.key)
        store.require_order("clients see one dictionary while leaders are killed", WRONG_SWAP)
    except Failed as failed:
        failed.causes = ("retry_at_a_new_leader",)
        raise


def _kill_the_sender(store: Store, value: str) -> None:
    def has_it(call: Any) -> bool:
        return is_append(call) and any(entry.value == value for entry in call.request.entries)

    store.cluster.kill_at(has_it, f"the entry with {value}")


def _swap(store: Store, client: Client, values: list[str]) -> None:
    for value in values:
        client.swap(client.read(store.key), value).send()
