"""A round of concurrent requests in lab 5 proves something only if its calls have overlapped."""

from types import SimpleNamespace

import pytest

from labtools.author import Call
from labtools.checks.lab05 import overlap
from labtools.harness.network import Network


@pytest.mark.parametrize(
    "owner, senders, answered, is_in_doubt",
    [
        ("", "abc", "", False),
        ("", "aab", "", True),
        ("", "", "abc", False),  # Streams are never held.
        ("owner", "cc", "", False),
        ("owner", "c", "", True),
    ],
)
def test_too_few_held_calls_are_doubtful(monkeypatch, owner, senders, answered, is_in_doubt):
    monkeypatch.setattr(overlap, "_MIN_HOLD", 0)
    scene = SimpleNamespace(network=Network("seed", lambda text: None), is_in_doubt=False)
    cluster = SimpleNamespace(is_between_nodes=lambda call: True)
    held = overlap.Overlap(scene, cluster, set("abc"), owner)
    held.answered.update(answered)
    for sender in senders:
        scene.network.fate(Call(None, began=-1, sender=sender, receiver="owner"))
    held.release()
    assert scene.is_in_doubt == is_in_doubt
