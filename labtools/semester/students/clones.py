"""Find the owner of a folder, if it is called LOGIN or ASSIGNMENT-OWNER.

OWNER is a login or a team's slug. Both parts may have hyphens, and `lab-mary-ann` need not be
Ann's. So the assignment is found first, and all the rest must be the owner. Classroom 50 and
GitHub Classroom name the parent folder after the assignment.
"""

import re
import unicodedata
from collections import Counter, defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from labtools.semester.inputs.class_lists import Line
from labtools.semester.inputs.exports import CLONES

_LAB = re.compile(r"(.+-)?lab-?\d+[a-z]?")  # an assignment that needs no other evidence


class Owner(NamedTuple):
    """A student, or a team with its members."""

    lines: list[Line]
    team: str = ""

    def __str__(self) -> str:
        return self.team or self.lines[0].student.name


class Clones:
    """The folders of a semester, each as the name of its parent and its own name."""

    def __init__(self, lines: list[Line], folders: Iterable[tuple[str, str]]) -> None:
        self._users: dict[str, list[Owner]] = defaultdict(list)
        self._teams: dict[str, list[Owner]] = defaultdict(list)
        for line in lines:
            if line.login:
                self._users[line.login.lower()].append(Owner([line]))
        for team in dict.fromkeys(team for line in lines for team in line.groups):
            members = [line for line in lines if team in line.groups]
            self._teams[slug(team)].append(Owner(members, team))
        self._listed: dict[str, set[str]] = defaultdict(set)  # the owners after each prefix
        self._assignments: set[str] = set()
        self._find_assignments(folders)

    def _find_assignments(self, folders: Iterable[tuple[str, str]]) -> None:
        """Find the prefixes that name an assignment, and the owners that follow each prefix."""
        fitting: Counter[tuple[str, str]] = Counter()  # the folders, by their parent and prefix
        for parent, name in set(folders):
            self._assignments.add(_assignment(parent))
            for prefix, rest in _splits(name).items():
                if rest in self._users or rest in self._teams:
                    self._listed[prefix].add(rest)
                    fitting[parent, prefix] += 1
        for (parent, prefix), count in fitting.items():
            # Beside `lab-bob`, the `the` of `lab-the-ann` may be the beginning of a username.
            is_shortest = not any((parent, shorter) in fitting for shorter in _splits(prefix))
            if (is_shortest and count > 1) or _LAB.fullmatch(prefix):
                self._assignments.add(prefix)

    def owners(self, parent: str, name: str) -> list[Owner]:
        """Return all owners that a folder's name fits. It may also be a bare username."""
        splits = _splits(name)
        named = _assignment(parent)
        found: list[Owner] = []
        if named in splits:
            prefixes = [named]
        else:
            prefixes = sorted(splits.keys() & self._assignments)
            found += self._users.get(name.lower(), [])
        for prefix in prefixes:
            # A team can be called like a user, but an assignment is for only one of the two.
            users = len(self._listed[prefix] & self._users.keys())
            teams = len(self._listed[prefix] & self._teams.keys())
            if users >= teams:
                found += self._users.get(splits[prefix], [])
            if teams >= users:
                found += self._teams.get(splits[prefix], [])
        return found

    def repeaters(self, parent: str, name: str) -> list[Owner]:
        """Return the owners whose second repository it may be: GitHub adds -1 to a taken name."""
        hit = re.fullmatch(r"(.+)-[1-9]\d?", name)
        return self.owners(parent, hit[1]) if hit else []


def slug(team: str) -> str:
    """Return a team's name as it is in the name of a repository."""
    letters = unicodedata.normalize("NFKD", team)
    plain = "".join(letter for letter in letters if not unicodedata.combining(letter))
    return re.sub(r"[^a-z0-9_]+", "-", plain.casefold()).strip("-")


def _assignment(parent: str) -> str:
    hit = CLONES.fullmatch(parent)
    return hit[1].lower() if hit else ""


def _splits(name: str) -> dict[str, str]:
    """Return each way to cut a name at a hyphen, as {prefix: rest}."""
    name = name.lower()
    return {name[:i]: name[i + 1 :] for i in range(1, len(name) - 1) if name[i] == "-"}
