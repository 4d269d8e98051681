"""Sort the steps behind a failure by their functions, and mark the few that fit on one screen."""

from collections import defaultdict
from collections.abc import Callable, Hashable

from labtools.datatypes.failures import Excerpt
from labtools.grading.runner.given_lines import Line, line_of
from labtools.grading.runner.routine import is_routine
from labtools.harness.steps import Span, step_at
from labtools.slicing.causes import Cause, Causes, Link, fitting
from labtools.slicing.statements import Function, Statement
from labtools.slicing.trace import Frame, Step

_PartOf = Callable[[Frame], Hashable]  # Frames with the same result share an excerpt.
_MAX_STATEMENTS = 40  # in all
# What one screen has room for.
_MAX_HEIGHT = 17  # lines, and titles of functions
_MAX_FUNCTIONS = 5


def excerpts_of(
    answer: Step,
    causes: Causes,
    spans: dict[int, Span],
    wrong_step: int,
    given: set[Line],
    terse_lanes: set[str],
) -> list[Excerpt]:
    """Return an excerpt for each call of a function, first for that which has made the answer.

    Args:
        given: the lines that the work has from a starter. If there are any, the student's own come
            first, and the calls of a function in one step of the check share an excerpt.
        terse_lanes: whose routine steps are left out, unless one has made the answer.
    """

    def part_of(frame: Frame) -> Hashable:
        if not given:
            return frame
        first = frame.steps[0]
        return first.statement.function, step_at(first.time, spans)

    def fits(steps: list[Step]) -> bool:
        return _fit_one_screen(steps, part_of)

    def is_left_out(step: Step) -> bool:
        return step is not answer and step.frame.lane in terse_lanes and is_routine(step)

    ranked = [step for step in _best_steps(answer, causes, spans) if not is_left_out(step)]
    steps = ranked[:_MAX_STATEMENTS]
    few = fitting(steps, fits)
    by_rank = steps
    own = _own_steps(ranked, given, part_of) if given else []
    leading_parts = dict.fromkeys(part_of(step.frame) for step in [answer, *own])
    if own:
        # The student's lines take the room of the given ones, but keep what their rank has won.
        kept = [step for step in few if step in own]
        # A small screen loses the last excerpts, so given lines must not make the first longer.
        others = [step for step in steps if part_of(step.frame) not in leading_parts]
        candidates = dict.fromkeys([answer, *kept, *own, *others])
        few = fitting(candidates, fits)
        by_rank = [answer, *sorted(own, key=ranked.index), *others]
        steps += [step for step in few if step not in steps]

    excerpts: dict[Hashable, Excerpt] = {}
    calls: dict[Hashable, Frame] = {}  # The values of an excerpt are all from one call.
    nearest_first = sorted(steps[1:], key=lambda step: causes.of[step].distance)
    for step in answer, *nearest_first:
        part = part_of(step.frame)
        if part not in excerpts:
            number = step_at(step.time, spans)
            excerpts[part] = _new_excerpt(causes.of[step], answer, number, wrong_step)
            excerpts[part].arguments = step.frame.arguments
            calls[part] = step.frame
        excerpt = excerpts[part]
        if step.frame is calls[part] and step.outcome and not _seems_wrong(step, steps):
            excerpt.values[step.statement.numbers[-1]] = step.outcome
        excerpt.lines = sorted({*excerpt.lines, *step.statement.numbers})
        if step in few:
            excerpt.few = sorted({*excerpt.few, *step.statement.numbers})
            excerpt.ranks |= dict.fromkeys(step.statement.numbers, by_rank.index(step))
    order = dict.fromkeys([*leading_parts, *excerpts])
    return [excerpts[part] for part in order if part in excerpts]


def _seems_wrong(step: Step, shown: list[Step]) -> bool:
    """Tell whether it is a false `if`, whose block is shown since it has run at another time."""
    return not step.is_taken and any(step.statement.leads_to(other.statement) for other in shown)


def _best_steps(answer: Step, causes: Causes, spans: dict[int, Span]) -> list[Step]:
    """Return a step for each statement that is worth showing: the answer, and then the best."""
    best: dict[Statement, Step] = {}
    for step in answer, *_ranked(answer, causes, spans):
        best.setdefault(step.statement, step)
        # These compute nothing, but without them a function's lines are hard to place.
        result = step.frame.result()
        if result in causes.of and result.statement.gives_result:
            best.setdefault(result.statement, result)
        caller = step.frame.caller
        if caller and caller in causes.of and caller.statement.is_bare_call:
            best.setdefault(caller.statement, caller)
    return list(best.values())


def _own_steps(ranked: list[Step], given: set[Line], part_of: _PartOf) -> list[Step]:
    """Return the steps that the student has written, excerpt by excerpt, the best first.

    A line cannot be judged without the student's functions that it calls, so these follow at once.
    """
    waiting = defaultdict[Hashable, list[Step]](list)
    for step in ranked:
        if line_of(step.statement) not in given:
            waiting[part_of(step.frame)].append(step)
    own: list[Step] = []

    def take(part: Hashable) -> None:
        steps = waiting.pop(part, [])
        own.extend(steps)
        for step in steps:
            for callee in step.callees:
                take(part_of(callee))

    for part in list(waiting):
        take(part)
    return own


def _ranked(answer: Step, causes: Causes, spans: dict[int, Span]) -> list[Step]:
    """Other calls and earlier steps of the check have not failed, so they count as further away.

    Of the answer's own function, even the lines that only hand a value on are worth showing.
    """
    call = answer.outermost.frame
    number = step_at(answer.time, spans)

    def rank(step: Step) -> float:
        is_elsewhere = step.outermost.frame is not call or step_at(step.time, spans) < number
        return causes.rank(step) + is_elsewhere

    own = (step for step in causes.of if step.frame is answer.frame and not step.is_telling)
    # Go by a line's end: the one that receives the request has been waiting since an earlier step.
    in_step = (step for step in own if step_at((step.following or step).time, spans) >= number)
    plain = [step for step in in_step if not step.statement.is_block]
    return sorted([*causes.ranked(), *plain], key=rank)


def _fit_one_screen(steps: list[Step], part_of: _PartOf) -> bool:
    lines = sum(len(step.statement.numbers) for step in steps)
    functions = len({part_of(step.frame) for step in steps})
    return lines + functions <= _MAX_HEIGHT and functions <= _MAX_FUNCTIONS


def _new_excerpt(cause: Cause, answer: Step, number: int, wrong_step: int) -> Excerpt:
    """Return the excerpt for a function that has run in a step. Only the first shows its `def`."""
    function = cause.step.statement.function
    text = list(function.text)
    if cause.step is answer:
        head = [] if function.name == "<module>" else [function.first]
        return Excerpt(function.file, function.first, text, "", number, head, list(head))
    name = _name_of(function, answer.statement.function.file)
    why = _reason(cause, name, is_earlier=cause.step.time < answer.time and number != wrong_step)
    return Excerpt(function.file, function.first, text, why, 0 if number == wrong_step else number)


def _name_of(function: Function, known_file: str) -> str:
    return str(function) if function.file == known_file else f"{function} in {function.file}"


def _reason(cause: Cause, name: str, is_earlier: bool) -> str:
    """Say how the search has come into the function of a step."""
    while cause.effect and cause.effect.step.frame is cause.step.frame:
        cause = cause.effect
    frame = cause.step.frame
    if not cause.effect and frame.caller and not frame.is_root:
        return f"{frame.caller.statement.function} calls {name}"
    if not cause.effect:
        return f"Before that, it ran {name}" if is_earlier else f"It also ran {name}"
    user = cause.effect.step.statement.function
    if cause.link is Link.RESULT:
        return f"{user} calls {name}"
    if cause.link is not Link.WRITER:
        verb = "started" if cause.effect.step.frame.is_root else "called"
        return f"{user} is {verb} by {name}"
    if cause.variable:
        return f"`{cause.variable.key}` comes from {name}"
    return f"What {user} reads comes from {name}"
