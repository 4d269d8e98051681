"""A ring under test. A scenario names its steps, the driver takes them, and the model judges."""

import contextlib
import itertools
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace

from labtools.author import Failed, Scene, Span, Unsafe, failure, require, setting_up
from labtools.checks.habits import unless_failed_before
from labtools.checks.lab05 import model, origins, wording
from labtools.checks.lab05.cluster import M
from labtools.checks.lab05.driver import Driver
from labtools.checks.lab05.model import Entry
from labtools.checks.lab05.origins import Origin
from labtools.checks.lab05.steps import Answer, Ask, Change, Key, Table
from labtools.checks.lab05.topology import Topology

_MOST_MISSES = 3  # of the keys that fill a ring, since each may take a timeout
_LAST_REQUESTS = 5  # that a report shows


@dataclass(eq=False)
class _Step:
    """A line of a report."""

    words: str
    span: Span | None  # The start of a ring has none if an earlier check has started it.
    answer: Answer | None = None
    change: Change | None = None

    @property
    def event(self) -> Answer | Change | None:
        return self.answer or self.change


class Ring:
    """A stable ring of so many nodes. A batch reuses the previous check's ring if it fits."""

    def __init__(self, scene: Scene, nodes: int, m: int = M) -> None:
        drivers = scene.known(list[Driver])
        span = None
        if not drivers or not drivers[-1].fits(m, nodes):
            scene.stop_programs()
            with scene.steps.unlisted() as span, unless_failed_before(scene, m, nodes):
                drivers.append(Driver(scene, m, nodes))
        self._scene = scene
        self._driver = drivers[-1]
        self.read = self._driver.read  # the command that tells most about a key
        self.entries: dict[Key, Entry] = {}
        self.last_failure = "none"  # the last wrong answer that `fill` has ignored
        self._keeps_one_key_per_id = False  # A node has refused a second key of an id.
        ids = ", ".join(map(str, self.nodes))
        self._steps = [_Step(f"start a registry with m={m}, and the nodes {ids}", span)]
        scene.trace.clear()

    @property
    def topology(self) -> Topology:
        return self._driver.topology

    @property
    def nodes(self) -> tuple[int, ...]:
        return self.topology.nodes

    def owner(self, key: Key) -> int:
        return self.topology.successor(key.id)

    def near(self, key: Key) -> tuple[int, int]:
        """Return the owner and its predecessor, which reach a key in spite of most bugs."""
        return self.owner(key), self.topology.predecessor(self.owner(key))

    def far(self, key: Key) -> int:
        """Return the node after the owner, from which a request goes round the whole ring."""
        return self.topology.successor(self.owner(key) + 1)

    def key(self, k: int | None = None) -> Key:
        """Return a new key; by default with an unused id inside the most ordinary arc."""
        ring = self.topology
        keys = self._driver.keys
        if k is None:
            widest_arc = ring.arc(ring.successor(ring.ordinary_id()))
            inner = widest_arc[1:-1] or [ring.ordinary_id()]
            used = [key.id for key in keys]
            k = min(inner, key=used.count)
        keys.append(Key(k, len(keys)))
        return keys[-1]

    @contextlib.contextmanager
    def judging(self, answer: Answer | None = None, origin: Origin | None = None) -> Iterator[None]:
        """Give a failure the steps that bear on this answer, and mark the step of its origin."""
        try:
            yield
        except Failed as failed:
            self._explain(failed, answer, origin)
            raise

    def _explain(self, failed: Failed, answer: Answer | None, origin: Origin | None) -> None:
        k = answer.step.key.id if answer else None
        steps = self._steps_up_to(answer)
        wrong = [step for step in steps if origin and step.event is origin.event]
        own = [step for step in steps if step.answer and step.answer.step.key.id == k]
        own = own[:1] + wrong + own[-_LAST_REQUESTS:]
        shown = [step for step in steps if not step.answer or step in own]
        failed.steps = [step.words for step in shown]
        failed.spans = {number: step.span for number, step in enumerate(shown, 1) if step.span}
        failed.picture = wording.picture(self.topology, answer) if answer else None
        notes = failed.notes
        if answer:
            notes.has_a_reply = answer.success is not None or not answer.has_timed_out
        elif origin:
            notes.has_a_reply = True  # The long wait was the grader's own, for the polls.
        if origin:
            notes.wrong_step = shown.index(wrong[0]) + 1
            failed.lane = origin.lane
            failed.evidence = list(origin.calls)

    def _steps_up_to(self, answer: Answer | None) -> list[_Step]:
        """Leave out the steps after an answer, since a report marks the last step as wrong."""
        for number, step in enumerate(self._steps, 1):
            if answer and step.answer is answer:
                return self._steps[:number]
        return self._steps

    @contextlib.contextmanager
    def _step(self, words: str) -> Iterator[_Step]:
        with self.judging(), self._scene.steps.unlisted() as span:
            step = _Step(words, span)
            self._steps.append(step)
            yield step

    # Keys

    def ask(self, command: str, key: Key, at: int | None = None) -> Answer:
        """Give a command to a node, by default to the key's owner, and judge nothing."""
        with self._scene.steps.unlisted() as span:
            node = self.owner(key) if at is None else at
            answer = self._driver.ask(Ask(command, key, node))
        self._steps.append(_Step(wording.told(answer), span, answer))
        return answer

    def judge(self, command: str, key: Key, at: int | None = None) -> Answer:
        """Give a command; its verdict and its text must be those of one dictionary."""
        return self._judged(self.ask(command, key, at))

    def _judged(self, answer: Answer) -> Answer:
        key = answer.step.key
        entry = self.entries.pop(key, Entry())  # After a wrong answer, nothing is known of the key.
        try:
            model.judge_verdict(entry, answer)
            model.judge_text(entry, answer)
        except Failed as failed:
            earlier = [step.event for step in self._steps_up_to(answer)[:-1] if step.event]
            origin = origins.of_read(answer, entry, self.owner(key), earlier)
            self._explain(failed, answer, origin)
            raise
        self.entries[key] = entry.after(answer, self.owner(key))
        return answer

    def judge_gone(self, command: str, key: Key, at: int | None = None) -> None:
        """A removed key may get the same answer as one that was never saved, right or wrong."""
        if not self._driver.has_hung:
            unsaved = self.ask(command, self.key(key.id), at)
            self._steps.pop()
            answer = self.ask(command, key, at)
            if answer.success != unsaved.success:
                self._judged(answer)

    def judge_owner(self, answer: Answer) -> None:
        """The reply must name the owner. If the key's save has not, only that save is wrong."""
        if answer.step.command == "save" or self.entries[answer.step.key].is_placed:
            with self.judging(answer):
                model.judge_owner(self.topology, answer)

    def judge_route(self, answer: Answer) -> None:
        """Each hop must be right. A node may avoid a peer that was slow, so that allows a retry."""
        with self.judging(answer):
            certain = not self._driver.had_a_timeout()
            model.judge_hops(self.topology, answer, self._driver.table, certain)
            expected = f"{wording.command(answer)}: an answer"
            require(not self._driver.has_hung, expected, wording.outcome(answer), certain=True)

    def save(self, key: Key, at: int | None = None) -> Answer:
        """Judge a save, but make room for it in a node that keeps only one key of an id."""
        if self._keeps_one_key_per_id:
            self._free(key.id)
        answer = self.ask("save", key, at)
        if answer.success is False and not self._keeps_one_key_per_id and self._free(key.id):
            self._keeps_one_key_per_id = True
            self._steps.pop()
            answer = self.ask("save", key, at)
        return self._judged(answer)

    def _free(self, k: int) -> bool:
        """Remove the keys with this id, also from the model; tell whether there were any."""
        answers = self._driver.free(k)
        for answer in answers:
            if answer.success and answer.step.key in self.entries:
                self.entries[answer.step.key] = Entry(was_removed=True)
        return bool(answers)

    def stored_key(self) -> Key:
        """Save and find an ordinary key at its owner. Without that, a check earns nothing."""
        with setting_up():
            key = self.key()
            self.save(key)
            self.judge("find", key)
        return key

    def fill(self, per_id: int = 1) -> None:
        """Have keys of every id on their owners. Those that fail are left to other checks."""
        ring = self.topology
        held = [key.id for key in self.entries]
        misses = 0
        ids = sorted(range(ring.size), key=lambda k: ring.distance(ring.ordinary_id(), k))
        for count, k in itertools.product(range(per_id), ids):
            if held.count(k) > count or misses >= _MOST_MISSES or self._driver.has_hung:
                continue
            try:
                if count:
                    self.judge("save", self.key(k))
                else:
                    self.save(self.key(k))
                keys = [key for key in self.entries if key.id == k]
                for key in keys:
                    self.judge(self.read, key)
            except Failed as failed:
                self.last_failure = f"{failed.expected}; but: {failed.seen}"
                misses += 1
                self._scene.is_in_doubt |= not failed.certain  # A bug may need this very id.

    def example(self) -> tuple[Key, int]:
        """Return the key and the node of the task's example."""
        return self.key(self.topology.key_id("Kazan")), self.nodes[2]

    @contextlib.contextmanager
    def in_the_example(self) -> Iterator[None]:
        """Mark steps of the task's example. A proven failure in them caps the lab."""
        try:
            yield
        except Failed as failed:
            last = self._steps[-1].answer
            assert last
            is_proven = last.has_raised or (last.is_proof and (last.has_flag or last.has_looped))
            is_unfinished = failure("", "", *self._scene.programs).certain
            if failed.harm or is_unfinished or not (failed.certain and is_proven):
                raise
            unsafe = Unsafe(failed.expected, failed.seen)
            vars(unsafe).update(vars(failed), harm=model.EXAMPLE_FAILS)
            raise unsafe from failed

    def judge_together(self, fault: str, rounds: list[list[Ask]]) -> None:
        """Give rounds of requests for new keys. In a round, the nodes' clients work at once."""
        for k in {request.key.id for requests in rounds for request in requests}:
            self._driver.free(k)
        with self._step(f"requests of concurrent clients, with {fault} between nodes"):
            model.judge_concurrent(fault, self._driver.together(fault, rounds))

    # Nodes

    def judge_tables(self, rule: Callable[[Topology, Table], None]) -> None:
        for node in self.nodes:
            with self._step(f"get_info at node {node}") as step:
                table = self._driver.table(node)
                step.words += f" -> {table.words}"
                rule(self.topology, table)
            self._steps.pop()

    def join(self) -> Change:
        """Start a node, and wait until all know of it."""
        with self._step("start a further node") as step:
            change = self._driver.join(list(self.entries))
        step.words += f" -> node {self.nodes[-1]} joins"
        step.change = change
        return self._changed(change)

    def leave(self, node: int, probe: Ask | None = None) -> Change:
        """Press Ctrl-C in a node, give `probe` as soon as it has left, and wait until all know."""
        stored = [key for key, entry in self.entries.items() if entry.text]
        with self._step(f"press Ctrl-C in node {node}") as step:
            change = self._driver.leave(node, stored, probe)
        step.change = change
        for answer in change.answers:
            span = Span(answer.called, answer.returned)
            self._steps.append(_Step(f"at once: {wording.told(answer)}", span, answer))
        return self._changed(change)

    def _changed(self, change: Change) -> Change:
        for key, entry in self.entries.items():
            self.entries[key] = replace(entry, carried=change.texts.get(key))
        return change

    def judge_keys(self, keys: Iterable[Key]) -> None:
        """Read each key at its owner, which must not leave the answer to another node."""
        for key in dict.fromkeys(keys):
            answer = self.judge(self.read, key)
            # With another hash function, a few saves name the right owner by chance.
            if answer.hops and all(entry.is_placed for entry in self.entries.values()):
                self.judge_owner(answer)
