"""A cluster that writes its joins and leaves into the history."""

import time
from collections.abc import Iterator

from labtools.compat.chord.links import Links
from labtools.compat.chord.records import Change, Layout
from labtools.grading.checks.lab05.answers import ports_in, text_of
from labtools.grading.checks.lab05.cluster import Cluster, Node


class Members(Cluster):
    """A registry and `count` nodes that know of each other."""

    @property
    def links(self) -> Links:
        return Links(self.scene, self._all)

    @property
    def layout(self) -> Layout:
        lanes = {node.lane: node.id for node in self.nodes}
        return Layout(self.m, lanes, {node.port: node.id for node in self.nodes})

    @property
    def listening(self) -> set[int]:
        return self.registry.ports()

    def spare_port(self) -> int:
        return self.scene.new_port()

    def shrink(self, node: Node) -> None:
        """Take a node out of a ring that has keys, if need be by force; wait until all know."""
        began = time.perf_counter()
        self.leave(node)
        self.drop(node, began)

    def _end_change(self, node: Node, began: float, is_join: bool) -> None:
        super()._end_change(node, began, is_join)
        calls = self.calls_between_nodes(began)
        calls = [call for call in calls if is_join or call.sender == node.lane]
        change = Change(is_join, node.id, began, time.perf_counter(), sender=node.lane)
        self.scene.record(change, f"{change}, and all nodes know")
        if calls:  # the longest is most likely the handoff
            change.events += max(
                calls, key=lambda it: len(text_of(it.requests + it.replies))
            ).events

    def has_right_tables(self) -> bool:
        """Tell whether the registry has named to each node its fingers, and no nodes further."""
        layout = self.layout

        def tables(node: Node) -> Iterator[set[int]]:
            for call in node.polls(self._changed)[:4]:
                yield {layout.ports.get(port, node.id) for port in ports_in(call.replies)}

        def is_right(node: Node, table: set[int]) -> bool:
            fingers = layout.fingers(node.id)
            return fingers <= table <= fingers | {node.id, layout.predecessor(node.id)}

        return all(any(is_right(node, table) for table in tables(node)) for node in self.nodes)
