"""Lab 6c: a row of a table of writes. It has its own key, so many rows can share a fault."""

from labtools.author import setting_up
from labtools.checks.lab06c.driver.store import Store, Write, new_key

ANY = "any"  # in place of an expected value: the write is a SetVal
Kind = tuple[str | None, str | None, str | None]  # the value before, the expected and the new one


class Row:
    """A key that has its value before, and a client whose next write is `write`."""

    def __init__(self, store: Store, kind: Kind) -> None:
        before, expected, value = kind
        self.kind = kind
        self._store = store
        self.key = new_key(store.scene)
        self.client = store.client()
        if before is not None:
            with setting_up():
                self.client.set(self.key, before).send()
        if expected == ANY:
            self.write = self.client.set(self.key, value)
        else:
            self.write = self.client.swap(self.key, expected, value)
        self.value = value if expected in (ANY, before) else before  # after the row's writes
        self._fitting = before if expected == ANY else expected

    def send_through_a_follower(self) -> None:
        if not self.write.send_once(self._store.follower()):  # It may refuse.
            self.write.send()

    def undo(self) -> Write:
        """Return another client's write, after which this one would change the key if applied."""
        now = self.value
        self.value = self._fitting
        return self._store.other.swap(self.key, now, self.value)

    def judge(self, expected: str, harm: str) -> None:
        """Ask for the value, without the confirmed reads of milestone 3; then judge all answers."""
        now = self.value
        # An absent key is created, since deleting it is a rare step that has a row of its own.
        if now is None:
            self.value = "seen"
        self._store.other.swap(self.key, now, self.value).send()
        self._store.judge(self.key, expected, harm)
