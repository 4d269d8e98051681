"""The wording that all reports share."""

import re
from collections.abc import Iterator
from textwrap import indent

from labtools.catalog import label
from labtools.common.words import counted, number, plain
from labtools.datatypes.failures import Failure, Kind, gaps_due, split_off_output, summary_of
from labtools.datatypes.jobs import WALK
from labtools.datatypes.results import BUSY, LOST, NO_BUILD, NOT_FOUND, PASSED, LabResult, Result
from labtools.diagrams.pictures import layout
from labtools.grading.engine.order import simplest_first
from labtools.grading.marks import Mark, Sheet
from labtools.grading.reports import own_lines
from labtools.grading.submissions.packages import installable, missing_files
from labtools.records.trace import Event

_HELD = "held until the teacher has decided"
STATUS = {
    "passed": "passed",
    "unsteady": "passed, but not at the first try",
    "excused": "excused",
    "remarked": "not met; costs no points",
    "failed": "failed",
    "unsafe": "failed: safety was violated",
    "blocked": "not tried: the programs do not start or answer",
    "missing": "the lab was not found",
    "unjudged": "could not be judged",
    "teacher": "run by the teacher",
}
_EVENTS = 12  # in a full text: the last ones of the evidence
# The limits of a brief text.
_FEW = 3  # steps
_LINES = 5  # of what was seen
_WIDTH = 240  # characters
# A slow step can also end with a wrong reply, so only these words of a check get "timed out".
_NOTHING_CAME = re.compile(r"nothing|none|no (answer|reply)|it (did|does) not")


def status(result: Result) -> str:
    """Return how a check has ended, in words."""
    verdict = STATUS[result.status]
    if result.excused_by:
        verdict += f" by {result.excused_by}"
    return "; ".join(filter(None, [verdict, progress(result)]))


def progress(result: Result) -> str:
    """Return how many test cases of a failed check pass, if it has several."""
    total = result.scenarios.get("all", 0)
    if result.status not in LOST or total < 2:
        return ""
    passed = result.scenarios.get("passed", 0)
    failed = result.scenarios.get("failed", 0)
    left = total - passed - failed
    text = f"{passed} of {total} test cases pass"
    return f"{text}, {left} not reached" if left else text


def excuse(result: Result) -> str:
    """Return why an excused check keeps its points."""
    return f"It failed, but one fault costs points only once. Make {result.excused_by} pass first."


def capped(lab: LabResult, is_whole: bool = True, *, is_in_progress: bool = False) -> str:
    """Return why a lab cannot have more points, if it has a cap.

    Args:
        is_whole: `lab` has all of its checks. The cap is given in points only for such a lab, and
            only if it is out of 100. Otherwise it is given as a percentage.
        is_in_progress: the reader is still working on the lab, so the cap must not sound final.
    """
    cause = lab.capped_by
    if not cause:
        return ""
    harm = cause.failure.harm or cause.test.outcome or "a violation of safety"
    percent = number(cause.test.cap or 0)
    where = cause.test.test if cause.test.visibility == "visible" else "in a hidden check"
    # After `labs check --only`, a share of the few points that were at stake would mislead.
    is_out_of_100 = is_whole and lab.most == 100
    limit = f"At most {percent} points"
    reason = ", because the checks have seen"
    if not is_out_of_100:
        limit = f"The whole lab gets at most {percent}% of its points"
        if is_in_progress:
            reason = " as long as the checks see"
    text = f"{limit}{reason} {harm} ({where})."
    if is_cap_intermittent(lab):
        return f"{text} It shows only in some runs, as a race does, so a repeat may pass."
    if all(violation.failure.untraced == "no time" for violation in lab.violations):
        return f"{text} If it comes from a race, a repeat may pass."
    return text


def is_cap_intermittent(lab: LabResult) -> bool:
    """Tell whether a lab is capped only by violations that do not show in every run."""
    failures = [violation.failure for violation in lab.violations]
    # A failure gets its code from a second run that fails in the same way.
    has_a_steady_one = any(failure.code and not failure.is_intermittent for failure in failures)
    return any(failure.is_intermittent for failure in failures) and not has_a_steady_one


def submissions(count: int) -> str:
    """Return a number of submissions in words."""
    return counted(count, "submission")


def shorten(text: str, width: int = 160) -> str:
    """Return the first line of a text, cut to a width; at a blank if one is near."""
    line = text.strip().partition("\n")[0]
    if len(line) <= width:
        return line
    blank = line.rfind(" ", width // 2, width - 3)
    end = blank + 1 if blank >= 0 else width - 3
    return f"{line[:end]}..."


def seen(result: Result) -> str:
    """Return what was seen in a check, in words where that was an empty value."""
    return re.sub(r"\A(b?''|\[\]|\{\}|set\(\)|\s*\Z)(?=\n|\Z)", "nothing", result.seen)


def seen_apart(result: Result) -> tuple[str, str]:
    """Return what was seen in the check's own words, and the output of programs that follows."""
    return split_off_output(seen(result))


def cause(text: str) -> str:
    """Return one line on what was seen in a failure of which there is only the text."""
    _, _, what_was_seen = text.rpartition("\nSeen: ")
    account = summary_of(what_was_seen, Failure())
    return shorten(" ".join(account.split()), _WIDTH)


def gist(result: Result) -> str:
    """Return one line on what was seen."""
    return result.failure.error or cause(seen(result))


def requirement(result: Result) -> str:
    """Return the sentence that a check checks, with its id in the task."""
    test = result.test
    return f"{test.sentence} ({test.requirement})" if test.requirement else test.sentence


def explain(result: Result, brief: bool = False) -> str:
    """Return the rule of a check, its steps with the wrong one marked, and what came of them.

    Args:
        brief: list only the deciding steps, and leave out what the programs have printed.
    """
    rule = result.test.sentence if brief else requirement(result)
    lines = [f"Rule: {rule}"] if rule.rstrip(".") not in ("", result.test.name) else []
    if result.status not in LOST:
        why = f": {result.seen}" if result.status == "unjudged" else ""
        return plain("\n".join([*lines, f"Result: {status(result)}{why}"]))
    events = [_event(event) for event in result.trace if event.marked]
    # The steps of a run with random faults say little; its evidence has the few that matter.
    shown = list(_numbered(result, brief))
    if brief and events and result.tried:
        marked = [row for row in shown if row.startswith(">")]
        shown = [*marked, *events[-_FEW:]]
    has_stack_trace = result.failure.error and result.failure.stacks
    found = told(result) if brief or has_stack_trace else seen(result)
    found = found.replace("\n", "\n" + " " * 10)
    verdict = f"Expected: {result.expected}\nSeen:     {found}"
    lines += ["", *shown, indent(verdict, " " * 5)]
    lines += _picture(result, brief)
    if not brief:
        lines += _details(result, events)
    return plain("\n".join(lines))


def _picture(result: Result, brief: bool) -> list[str]:
    """Return the lines of a failure's picture. A brief text has only a small one, uncaptioned."""
    picture = layout(result.picture)
    if not picture:
        return []
    lines = [f"     {line}" for line in picture.lines()]
    if brief:
        return lines if len(lines) < _FEW else []
    return [picture.caption, *lines]


def _details(result: Result, events: list[str]) -> Iterator[str]:
    """Yield the lines that only the full explanation of a failure has."""
    if events:
        yield "The events that show it:"
        yield from events[-_EVENTS:]
    if test_cases := progress(result):
        yield f"{test_cases}."
    if result.tries > 1:
        yield f"It was tried {result.tries} times."
    if result.failure.was_busy:
        yield BUSY


def lost_under_load(lab: LabResult) -> list[Result]:
    """Return the checks, or the gate, that have lost points on a busy machine."""
    results = filter(None, [lab.gate, *lab.results])
    return [result for result in results if result.status in LOST and result.failure.was_busy]


def told(result: Result) -> str:
    """Return what was seen, in a few lines."""
    failure = result.failure
    own, output = seen_apart(result)
    lines = summary_of(seen(result), failure).split("\n")[:_LINES]
    text = "\n".join(line if len(line) < _WIDTH else f"{line[:_WIDTH]}..." for line in lines)
    if failure.error and failure.stacks:  # The stack trace ends with the exception.
        return text if own else "an exception"
    if failure.kind == Kind.TIMEOUT and (not own or _NOTHING_CAME.fullmatch(own)):
        return f"{text} (timed out)" if own else f"timed out; {text}"
    more = failure.error
    heading, _, _ = output.partition("\n")
    if not more and "(ended with" in heading:
        more = cause(output)  # A program that has given up says why in its last line.
    _, _, message = more.rpartition(": ")
    return f"{text}\n{more}" if own and message not in text else text


def wrong_step(result: Result) -> int:
    """Return the number of the step to mark; less than 1 if there is none."""
    last = len(result.failure.steps or result.tried)
    return min(result.failure.wrong_step or last, last)


def steps(result: Result, brief: bool = False) -> list[tuple[int, str, list[str]]]:
    """Return the steps of a check, each with its number and what was printed during it.

    Args:
        brief: only the wrong one, the few before it and the last one, and nothing that was printed.
    """
    texts = result.failure.steps or result.tried
    if not brief:
        printed = dict(enumerate(result.failure.printed, 1))
        return [
            (step_number, text, printed.get(step_number, []))
            for step_number, text in enumerate(texts, 1)
        ]
    wrong = max(wrong_step(result), 0) or len(texts)
    chosen = {wrong, len(texts)} - {0}
    for step_number in range(max(wrong - _FEW, 0) + 1, wrong):
        if not texts[step_number - 1].startswith("start:"):
            chosen.add(step_number)
    return [(step_number, texts[step_number - 1], []) for step_number in sorted(chosen)]


def _numbered(result: Result, brief: bool) -> Iterator[str]:
    for step_number, step, printed in steps(result, brief):
        marker = ">" if step_number == wrong_step(result) else " "
        yield f"{marker}{step_number:2}. {step}"
        yield from (f"     | {line}" for line in printed)


def lines_of(
    result: Result, brief: bool = False, is_tight: bool = False, width: int = own_lines.WIDTH
) -> str:
    """Return the student's own code behind a failure: its stack traces, and the lines that ran."""
    if result.status not in LOST:
        return ""
    return plain("\n".join(own_lines.as_text(result.failure, brief, is_tight, width)))


def _event(event: Event) -> str:
    lanes = f"{event.lane} -> {event.receiver}" if event.receiver else event.lane
    verb = f" {event.kind}" if event.kind in ("typed", "printed") else ""
    text = " ".join(event.text.splitlines())
    if event.lost:
        text += " (lost)"
    return f"{event.time:6.2f} s  {lanes}{verb}: {text}"


def tried_rules(lab: LabResult) -> str:
    """Return in how many runs each invariant had something to judge."""
    lines = []
    for result in lab.results:
        for rule, count in result.counts.items():
            lines.append(f"{count:6}  {result.test.requirement} {rule}".rstrip())
    return "\n".join(["How often each rule was tried:", *lines]) if lines else ""


def remarks(lab: LabResult, with_finding: bool = True) -> list[str]:
    """Return the remarks on a lab and its checks, each once."""
    of_tests = (text for result in lab.results for text in result.remarks)
    found = finding(lab) if with_finding else ""
    return list(dict.fromkeys(filter(None, [*lab.remarks, *of_tests, found])))


def finding(lab: LabResult) -> str:
    """Return one line on what the lab's walk has found, if anything."""
    found = lab.finding
    if not found:
        return ""
    bug = f"a bug that permits {found.failure.harm}" if found.failure.harm else "a bug"
    return f"A random test has found {bug}. Expected: {found.expected}. Seen: {gist(found)}"


def is_unfinished(lab: LabResult) -> bool:
    """Tell whether the programs do not start, or have reached a gap of the starter."""
    return bool(lab.fault) or any(result.failure.gap for result in lab.results)


def by_urgency(lab: LabResult) -> list[Result]:
    """Return the checks that lost points, the first to fix first; then those not judged."""
    statuses = (*LOST, "blocked", "unjudged")
    return simplest_first([result for result in lab.results if result.status in statuses])


def first_failure(lab: LabResult) -> Result | None:
    """Return the check to fix first, if any has failed."""
    return next((result for result in by_urgency(lab) if result.status != "unjudged"), None)


def _excused(lab: LabResult, cause: Result) -> list[Result]:
    return [result for result in lab.results if result.excused_by == cause.test.test]


def excused_points(lab: LabResult, cause: Result) -> float:
    return sum(result.test.points for result in _excused(lab, cause))


def to_explain(lab: LabResult) -> list[list[Result]]:
    """Return the lost and unjudged checks; those that end in the same gap of a starter together."""
    alike: dict[object, list[Result]] = {}
    for result in by_urgency(lab):
        if result.status in (*LOST, "unjudged"):
            alike.setdefault(result.failure.gap or result.test.test, []).append(result)
    groups = list(alike.values())
    if lab.finding:
        groups.append([lab.finding])
    return groups


def explain_once(alike: list[Result], brief: bool = False) -> str:
    """Return the explanation for one group of `to_explain`."""
    return explain(alike[0], brief) + same_gap(alike)


def same_gap(alike: list[Result]) -> str:
    """Return a further line on the other checks of such a group, if it has any."""
    others = f"\nThe same gap stops {counted(len(alike) - 1, 'more check')}."
    return others if len(alike) > 1 else ""


def advice(lab: LabResult) -> str:
    """Return what the student should do first, if that is not to fix the first failure."""
    first = first_failure(lab)
    if not first:
        return ""
    if lab.fault.startswith(NO_BUILD):
        return "fix the first error of the build"
    if files := missing_files(lab):
        names = " and ".join(dict.fromkeys(files.values()))
        return f"put the missing {names} beside your programs"
    if packages := installable(lab):
        return (
            f"correct or remove the import of {' and '.join(packages)}. The checks do not see the"
            " packages that you have installed. For a package that you know, and that your teacher"
            f" allows, add `--with {' '.join(packages)}`"
        )
    gap = first.failure.gap
    due = first.test.milestone
    if 0 < due < gap:  # The check belongs to an earlier milestone than this gap.
        gap = 0
    gap = min(gaps_due(lab.fault, 0), default=gap)
    return f'fill in the gaps marked "TODO milestone {gap}"' if gap else ""


def first_step(lab: LabResult) -> str:
    """Return what the student should do first; nothing if no check failed."""
    first = first_failure(lab)
    if not first or advice(lab):
        return advice(lab)
    test = first.test
    milestone = f"milestone {test.milestone}" if test.milestone else ""
    places = ", ".join(filter(None, [milestone, test.requirement]))
    where = f" ({places} in the task)" if places else ""
    if lab.fault:
        return f"make the programs start and answer{where}"
    others = len(_excused(lab, first))
    effect = f"; it is also the cause of {counted(others, 'excused check')}" if others else ""
    return f'make "{test.name}" pass{where}{effect}'


def to_repeat(lab: LabResult, result: Result, command: str = "") -> str:
    """Return the command that repeats a lost check; nothing for any other.

    Args:
        command: its beginning, if that is more than `labs check` and the lab.
    """
    if result.status not in LOST:
        return ""
    command = command or f"labs check {label(lab.lab)}"
    if result is lab.gate:  # It runs before any check.
        result = lab.results[0]
    if result.witness.startswith(WALK):
        return plain(f"{command} --repeat 1 --seed {result.witness.split()[-1]}")
    causes = [result]
    if result.status == "unsafe" and not result.trace:
        # A violation is charged to the check of its rule, and to the rest of that check's part.
        part = [other for other in lab.results if other.test.part == result.test.part]
        violations = [other for other in part if other.status == "unsafe" and other.trace]
        causes += violations[:1]
    names = [name for cause in causes for name in (cause.test.test, cause.witness)]
    options = [f"--only {name}" for name in dict.fromkeys(names) if name]
    if lab.seed is not None:
        options.append(f"--seed {lab.seed}")
    return plain(" ".join([command, *options]))


def points(score: float, most: float, judged: bool = True, scope: str = "") -> str:
    """Return a mark in words; one that is not final must not read as if it were."""
    mark = f"{number(score)} of {number(most)} points{scope}"
    return mark if judged else f"{mark} so far, not fully judged"


def headline(lab: LabResult, score: float, judged: bool = True, scope: str = "") -> str:
    is_capped = score == lab.score and lab.score < lab.uncapped
    before = f", {number(lab.uncapped)} before the cap" if is_capped else ""
    return f"Lab {label(lab.lab)}: {points(score, lab.most, judged, scope)}{before}"


def mark_headline(mark: Mark) -> str:
    if mark.is_held:
        return f"Lab {label(mark.lab.lab)}: {_HELD}"
    return headline(mark.lab, mark.score, mark.judged)


def total(sheet: Sheet) -> str:
    return _HELD if sheet.is_held else points(sheet.score, sheet.most, sheet.judged)


def taken(lab: LabResult) -> str:
    """Return a sentence on what was graded; nothing where the lab's fault says it all."""
    if lab.found == lab.fault:
        return ""
    if lab.found.startswith(NOT_FOUND):
        return f"The lab was {lab.found}."
    return f"Taken for this lab: {lab.found}."


def tone(result: Result) -> str:
    """Return the class that colours a result on a page."""
    if result.status in ("unsteady", "excused", "remarked", "unjudged", "teacher"):
        return "odd"
    return "good" if result.status in PASSED else "bad"
