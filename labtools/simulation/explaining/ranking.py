"""Order the steps of a slice by how likely each is to hold the bug. A screen has room for few.

A step's rank is its distance from the wrong step, less what speaks for it. These weights are
guesses; python -m tests.benchmarks.findings measures them.
"""

import ast
import math
from collections import Counter

from labtools.simulation.explaining.causes import Causes
from labtools.simulation.explaining.steps import Step

_FEW_TURNS = 3  # that a screen has room for in any case
# What speaks for a step.
_DECIDES = 0.5  # It has set what another step of the slice reads, or has let that step run.
_COMPUTES = 0.7
_USES_TOPIC = 0.5  # a variable that the finding is about
_SETS_TOPIC = 0.5
_LAST_SETTER = 1.0  # of such a variable
_FEEDS_TOPIC = 0.9  # It has decided for a step that sets one.
# What speaks against it.
_ROUTINE = 1.0  # It resets a timer, gives a first value, or only calls a library.
_SAME_GUARD = 0.5  # for each nearer condition on the same variables
_REPETITION = 0.2  # for each factor of ten in the runs of its statement


def ranked(causes: Causes) -> list[Step]:
    """Return the steps that are worth showing, the best first."""
    ranks = {}
    explained: set[str] = set()
    guards: Counter[frozenset[str]] = Counter()
    for step, distance in causes.distances.items():  # the nearest first
        if distance and not _is_informative(step, causes):
            continue
        rank = distance - _merit(step, causes)
        rank += _REPETITION * math.log10(causes.trace.counts[step.statement])
        if step in causes.setting and (names := (step.changes & causes.topical) - explained):
            explained |= names
            rank -= _LAST_SETTER
        # Many programs check their role in each function.
        if step.statement.kind is ast.If and not _local_names(step):
            guarded = frozenset(step.reads & causes.trace.changing)
            rank += _SAME_GUARD * guards[guarded]
            guards[guarded] += 1
        ranks[step] = rank if distance else -math.inf
    best = sorted(ranks, key=ranks.__getitem__)
    return list(dict.fromkeys([*best[:1], *_of_each_start(best, causes), *best]))


def _of_each_start(best: list[Step], causes: Causes) -> list[Step]:
    """Return a step or two of each turn that the finding names. Its bug may be a missing line."""
    if len(causes.start_turns) > _FEW_TURNS:
        return []
    steps = []
    for turn, start in causes.start_turns.items():
        of_turn = [step for step in best if step.turn is turn]
        steps += of_turn[:1]
        if start in of_turn and not turn.serves:
            steps.append(start)
    return steps


def _is_informative(step: Step, causes: Causes) -> bool:
    """Locks and `try` say nothing, and neither does most of a program's start."""
    source = step.statement.source
    if source.is_start:
        return _computes(step) or bool(step.writes & causes.topical)
    return bool(source.weight or step.writes) and not step.statement.is_locking


def _merit(step: Step, causes: Causes) -> float:
    has_input = _local_names(step) or step.reads & causes.trace.changing or step.callee
    if step.statement.kind in (ast.If, ast.While) and not has_input:
        return -_ROUTINE  # It goes the same way in the whole run.
    merit = 0.0
    if step in causes.deciding or (step.changes and step.turn in causes.start_turns):
        merit += _DECIDES
    if _computes(step):
        merit += _COMPUTES
    if _uses_topic(step, causes):
        merit += _USES_TOPIC
    if step in causes.setting:
        merit += _SETS_TOPIC
    if step in causes.feeding:
        merit += _FEEDS_TOPIC
    if _is_routine(step, causes):
        merit -= _ROUTINE
    return merit


def _is_routine(step: Step, causes: Causes) -> bool:
    source = step.statement.source
    changing = causes.trace.changing
    if source.is_start and step.writes & changing:
        return True
    if _uses_topic(step, causes):
        return False
    if source.names & causes.trace.clocks:
        return True
    does_own_work = step.callee or step.writes or step.reads & changing or _computes(step)
    return bool(source.calls) and not does_own_work


def _computes(step: Step) -> bool:
    return step.statement.source.weight == 2


def _uses_topic(step: Step, causes: Causes) -> bool:
    return bool((step.reads | step.writes | step.statement.source.local_writes) & causes.topical)


def _local_names(step: Step) -> set[str]:
    source = step.statement.source
    return source.names - source.reads - source.writes - {"self"}
