"""Labs 6 and 6b: choose the next steps of a walk from all that are possible now.

What has been tried least comes first. When a role has nothing new to offer, the explorer takes any
open way to a role that has. So a step that goes wrong closes one way, and seldom all.
"""

import random
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from labtools.author import Case, Rule, Unobservable, Unsafe, Walk
from labtools.grading.checks.lab06.spec import CANDIDATE, FOLLOWER, LEADER

_TRIES = 3  # of a case in which nothing shows, or which is not possible again
_CHEAP = 0.1  # of a try: a follower gets another state by one call, without an election
_WAYS = {  # by the role that it has and the one that it is to have: the next roles, the best first
    (FOLLOWER, FOLLOWER): [FOLLOWER],
    (CANDIDATE, CANDIDATE): [FOLLOWER],
    (CANDIDATE, LEADER): [LEADER, FOLLOWER, CANDIDATE],
}


class Move(NamedTuple):
    """A step that is possible now, with those that bring out what it has done.

    Args:
        cases: that it tries. It is taken for the sake of the last.
        to: the role in which it leaves the server.
        is_plain: it may be taken again and again, as a way to that role.
        only_looks: it changes nothing, so it comes first: the state may never come again.
    """

    cases: Sequence[Case]
    steps: Iterable[Any]
    to: str
    is_plain: bool = False
    only_looks: bool = False


class Explorer:
    """Explores one phase of a walk.

    Args:
        about: the rules for whose sake it takes steps. harmful: those that can cap the lab.
        roles: that the server is to have.
        chatter: so many plain moves a follower gets beyond those that are new.
    """

    def __init__(
        self,
        walk: Walk,
        rng: random.Random,
        about: Collection[Rule],
        harmful: Collection[Rule],
        roles: Sequence[str],
        chatter: int,
    ) -> None:
        self._walk, self._rng, self._about, self._harmful = walk, rng, about, harmful
        self._chatter = chatter
        self._fruitful = ""  # the role in which the latest scenario has found something to try
        self._tries: dict[Case | str, float] = defaultdict(float)
        # What is left to try, with the role in which it was possible. At first, the roles.
        self._left: dict[Case | str, str] = {role: role for role in roles}

    def scenarios(self) -> Iterator[Any]:
        """Yield a scenario for each move, until nothing is left to try."""
        while self._goals() or self._chatter > 0:
            yield self._scenario

    def has_held(self, case: Case | Rule) -> bool:
        return bool(self._walk.tried[case])

    def is_broken(self, rule: Rule) -> bool:
        return rule in self._walk.broken

    def _goals(self) -> list[str]:
        return [role for aim, role in self._left.items() if self._is_wanted(aim)]

    def _is_wanted(self, aim: Case | str) -> bool:
        if isinstance(aim, str):
            return self._tries[aim] < _TRIES
        is_new = not self._walk.tried[aim] and aim not in self._walk.avoided
        if not is_new or self._tries[aim] >= _TRIES or aim.rule not in self._about:
            return False
        # A broken rule is tried further only for a failure that would change the mark.
        known = self._walk.broken.get(aim.rule)
        is_final = isinstance(known, Unsafe) or aim.rule not in self._harmful
        return not known or bool(known.fault) or not is_final

    def _scenario(self, world: Any) -> Iterator[Any]:
        role, moves = world.role, _open_moves(world)
        self._left.pop(role, None)
        wanted = [move for move in moves if self._is_wanted(move.cases[-1])]
        self._left |= {move.cases[-1]: role for move in wanted}
        if wanted:
            stay = [move for move in wanted if move.to == role]
            move = self._draw([move for move in stay if move.only_looks] or stay or wanted)
            aim, tried = move.cases[-1], self._walk.tried
            self._tries[aim], before = self._tries[aim] + 1, tried[aim.rule]
            self._fruitful = role
            yield from world.take(move.steps)
            tried[aim] |= tried[aim.rule] > before
            return
        goals = self._goals()
        self._chatter -= not goals
        is_near = not goals or role == FOLLOWER and role in goals
        goal = FOLLOWER if is_near else self._rng.choice(goals)
        if role != self._fruitful:
            self._miss(role)
        self._fruitful = ""
        yield from self.reach(world, goal)
        if world.role != goal:
            self._miss(goal)
            raise Unobservable(f"no step has made it a {goal}")  # A new server may do better.

    def _miss(self, role: str) -> None:
        """Count a try for all that is left in a role, since none of it was possible."""
        for aim in (aim for aim, its in self._left.items() if its == role):
            self._tries[aim] += _CHEAP if role == FOLLOWER else 1

    def _draw(self, moves: list[Move]) -> Move:
        tried, broken = self._walk.tried, self._walk.broken
        sound = [move for move in moves if not any(it.rule in broken for it in move.cases)]
        moves = sound or moves
        alike = Counter(move.cases[-1] for move in moves)
        aims = [move.cases[-1] for move in moves]
        weights = [1 / alike[it] / (1 + tried[it]) / (1 + tried[it.rule]) ** 0.5 for it in aims]
        return self._rng.choices(moves, weights)[0]

    def reach(self, world: Any, goal: str) -> Iterator[Any]:
        """Yield steps that give the server a role anew, by any way that is open."""
        for _ in range(6):
            role, ways = world.role, [move for move in _open_moves(world) if move.is_plain]
            for to in _WAYS.get((role, goal), [goal, CANDIDATE, FOLLOWER]):
                if leading := [move for move in ways if move.to == to]:
                    yield from world.take(self._draw(leading).steps)
                    break
            if world.role == goal:
                return
        if self._walk.broken:
            last = [*self._walk.broken][-1].sentence
            self._walk.note_obstacle(Unobservable(f"no step has made it a {goal}. Broken: {last}"))


def _open_moves(world: Any) -> list[Move]:
    return [move for move in world.moves() if all(map(world.state.judges, move.cases))]
