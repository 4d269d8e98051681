"""Tell whether an expression is one of the program's own objects, or a library's.

A place is judged by what is assigned to it, and by the attributes that it is used with. Without
such evidence it is taken for what it is assigned to, and last for the variables of the same name.
This is evidence and no proof.
"""

import ast
import re
from collections import defaultdict

from tests.support.renaming.flows import find_flows
from tests.support.renaming.libraries import library_attributes
from tests.support.renaming.places import LIBRARY, ORIGINS, OWN, UNKNOWN, Places
from tests.support.renaming.program import Program

__all__ = ["Owners"]

_Hints = list[tuple[str, set[str]]]  # a place, and the owners that it may have


class Owners:
    """Whose objects each place may hold."""

    def __init__(self, program: Program, protos: str) -> None:
        self._places = Places(program)
        self._owners: dict[str, set[str]] = defaultdict(set)
        self._owners[OWN] = {OWN}
        self._owners[LIBRARY] = {LIBRARY}
        self._receivers: set[str] = set()
        self._used_as_own: set[str] = set()

        of_libraries = library_attributes(program, protos)
        of_program = program.attributes | program.definitions
        for node in program.nodes:
            if isinstance(node, ast.Attribute):
                self._note_receiver(node, of_program, of_libraries)
        self._flows = find_flows(program, of_libraries)
        self._spread()
        while self._guess(self._hints_from_targets()) or self._guess(self._hints_from_namesakes()):
            self._spread()
        self._doubtful = self._reached_by_unknown()

    def of(self, node: ast.expr) -> str | None:
        """Return OWN or LIBRARY; or None if there is no evidence, or evidence for both."""
        places = self._places.of(node)
        owners = {owner for place in places for owner in self._owners[place]}
        if owners == {LIBRARY}:
            return LIBRARY
        if owners == {OWN} and places.isdisjoint(self._doubtful):
            return OWN
        return None

    def _note_receiver(
        self, node: ast.Attribute, of_program: set[str], of_libraries: set[str]
    ) -> None:
        """Take the evidence of an attribute that only the program has, or only a library."""
        is_own = node.attr in of_program and node.attr not in of_libraries
        is_foreign = node.attr not in of_program and not node.attr.startswith("_")
        for place in self._places.of(node.value) - ORIGINS:
            self._receivers.add(place)
            if is_own:
                self._owners[place].add(OWN)
                self._used_as_own.add(place)
            elif is_foreign:
                self._owners[place].add(LIBRARY)

    def _spread(self) -> None:
        is_changing = True
        while is_changing:
            is_changing = False
            for source, target in self._flows:
                if not self._owners[source] <= self._owners[target]:
                    self._owners[target] |= self._owners[source]
                    is_changing = True

    def _hints_from_targets(self) -> _Hints:
        return [(source, set(self._owners[target])) for source, target in self._flows]

    def _hints_from_namesakes(self) -> _Hints:
        name_of = {place: re.sub(r"@\d+", "", place) for place in self._receivers}
        owners_by_name: dict[str, set[str]] = defaultdict(set)
        for place, name in name_of.items():
            owners_by_name[name] |= self._owners[place]
        return [(place, owners_by_name[name]) for place, name in name_of.items()]

    def _guess(self, hints: _Hints) -> bool:
        """Fill the places without evidence all at once, so that the order does not matter."""
        empty = {place for place, _ in hints if not self._owners[place]} - ORIGINS
        guesses = [(place, owners) for place, owners in hints if owners and place in empty]
        for place, owners in guesses:
            self._owners[place] |= owners
        return bool(guesses)

    def _reached_by_unknown(self) -> set[str]:
        """Return the places that may hold a reply, even if own objects are assigned to them too."""
        reached = {UNKNOWN}
        while True:
            targets = {target for source, target in self._flows if source in reached}
            further = targets - self._used_as_own - reached
            if not further:
                return reached
            reached |= further
