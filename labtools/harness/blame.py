"""Which step a failure is about, and which program. No answer is better than a wrong one."""

import re

from labtools.datatypes.failures import NO_STEP
from labtools.harness.scene import Scene
from labtools.harness.steps import OwnStep, Span, step_at
from labtools.harness.verdicts import Failed
from labtools.records.calls import Call
from labtools.records.history import Record


def steps_of(scene: Scene, failed: Failed) -> tuple[list[str], dict[int, Span]]:
    """Return the steps of a failure, and their spans by their numbers."""
    steps = failed.steps or failed.notes.tried or list(scene.tried)
    return steps, failed.spans or scene.steps.spans(steps)


def wrong_step(scene: Scene, failed: Failed) -> int:
    """Return `Failure.wrong_step`: a step's number, 0 for the last step, or NO_STEP."""
    notes = failed.notes
    steps, spans = steps_of(scene, failed)
    if notes.wrong_step or not steps:
        return notes.wrong_step
    if failed.steps:  # The check has chosen them, and ends them with the wrong one.
        number = len(steps)
    elif failed.evidence:  # An invariant is judged only after all steps.
        number = _step_of_evidence(scene, failed.evidence, steps, spans)
    else:
        clean_up = [number for number, span in spans.items() if span.began > notes.time]
        number = min(clean_up) - 1 if clean_up else len(steps)
    if not number or isinstance(steps[number - 1], OwnStep):
        return NO_STEP
    return 0 if number == len(steps) else number


def _step_of_evidence(
    scene: Scene, evidence: list[Record], steps: list[str], spans: dict[int, Span]
) -> int:
    """Return the step that has caused the latest record; 0 if servers made it by themselves."""

    def time_of(record: Record) -> float:
        if isinstance(record, Call):
            return record.began
        return scene.trace._begun + record.events[0].time if record.events else 0

    last = max(evidence, key=time_of)
    number = step_at(time_of(last), spans)
    servers = {program.lane for program in scene.programs if program.role != "client"}
    if isinstance(last, Call):
        is_of_step = number and last.sender not in servers and mentions(steps[number - 1], last)
    else:
        is_of_step = not {last.sender, last.receiver} <= {*servers, ""}
    return number if is_of_step else 0


def mentions(text: str, call: Call) -> bool:
    """Tell whether a text names the RPC of a call, be it as GetVal, getval or get_val."""
    words = re.findall(r"\w+", text.replace("_", "").casefold())
    return call.method.name.replace("_", "").casefold() in words


def named_program(scene: Scene, failed: Failed) -> str:
    """Return the lane that a failure gives, or else one such as "node 16" that its words name."""
    if failed.lane:
        return failed.lane
    steps, _spans = steps_of(scene, failed)
    number = wrong_step(scene, failed) or len(steps)
    step = steps[number - 1] if 0 < number <= len(steps) else ""
    lanes = {}
    for program in scene.programs:
        if not program.stopped or program.interrupted:  # One that was killed is not to blame.
            lanes[scene.trace.name(program.lane)] = program.lane
    names = re.findall(r"[a-z]+ \d+\b", f"{step}; {failed.expected}")
    return next((lanes[name] for name in names if name in lanes), "")
