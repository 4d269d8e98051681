"""Lab 1: what a right server and a bad network can do to a client.

A plan has the faults that strike while the message with their number is in flight. It leaves room
for a client that spends a retry on each old ack.
"""

import random
from collections.abc import Iterator
from dataclasses import dataclass

from labtools.grading.checks.lab01 import rules
from labtools.grading.checks.lab01 import sender_model as model
from labtools.grading.checks.lab01.protocol import ALL
from labtools.grading.checks.lab01.sender_model import (
    HOLD,
    LOSE,
    NOISE,
    OLD_ACK,
    TIMED,
    State,
    Step,
)

Plan = dict[int, list[Step]]
HELD_ACKS = {number: [Step(HOLD)] for number in (0, 1, 2, ALL)}
# One of these is the ack to the start message, and one has a digit fewer than the due one.
OLD_ACKS = {number: [Step(OLD_ACK, back)] for number, back in [(2, 1), (4, 2), (6, 6), (9, 1)]}
LOST_ACKS = (
    {0: [Step(LOSE, 1)], 1: [Step(LOSE, TIMED)]},
    {0: [Step(LOSE, TIMED)], 2: [Step(NOISE, 7)]},
)
SILENCE, LATER_SILENCE = {0: [Step(LOSE, ALL)]}, {1: [Step(LOSE, 2)], 2: [Step(LOSE, ALL)]}


def anything(rng: random.Random) -> Plan:
    first, second = sorted(rng.sample(range(2, 10), 2))
    lose, old = Step(LOSE, 1), Step(OLD_ACK, 1)
    return {first: [lose, old, Step(OLD_ACK, first)], second: [old, lose], ALL: [old, lose]}


@dataclass
class World:
    state: State

    def scenario(self, plan: Plan, finishes: bool) -> Iterator[Step]:
        """Follow a plan; with `finishes`, then take the rest of the file."""
        yield Step(model.BEGIN)
        for number in sorted({*plan, ALL} if finishes else plan):
            if number > self.state.count and not self.state.is_complete:
                yield Step(model.ACK, number - self.state.count)
            for fault in plan.get(number, []):
                yield fault
                if self.state.has_skipped:
                    yield Step(model.INSIST)
                    return
        # Wrong bytes may hide the end of the file, and no mark should get the blame for that.
        is_unclear = rules.INTACT in self.state.ignored and self.state.marks
        if finishes and self.state.is_complete and not is_unclear:
            yield Step(model.FINISH)
