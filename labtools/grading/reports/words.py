"""The wording that all reports share."""

import itertools
import re
from collections.abc import Iterator

from labtools.catalog import label
from labtools.grading.common.jobs import WALK
from labtools.grading.common.results import (
    AN_EFFECT,
    BLOCKED,
    GAP,
    LOST,
    NO_BUILD,
    NOT_FOUND,
    PASSED,
    LabResult,
    Result,
    gaps_due,
)
from labtools.grading.common.trace import Event
from labtools.grading.reports import own_lines
from labtools.grading.reports.packages import missing_files
from labtools.grading.reports.pictures import layout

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
_END = 6  # lines that a text has from each end of a long list
_PRINTED = 4  # lines that a brief text has of what was printed in a step: the last ones
# Control characters but tab and newline, marks that reorder text, and what XML forbids.
UNPRINTABLE = re.compile(
    r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff\ufffe\uffff]"
)


def status(result: Result) -> str:
    """Return how a check has ended, in words."""
    verdict = STATUS[result.status] + (f" by {result.excused_by}" if result.excused_by else "")
    return "; ".join(filter(None, [verdict, progress(result)]))


def progress(result: Result) -> str:
    """Return how many scenarios of a failed check pass, if it has several."""
    total, passed, failed = (result.scenarios.get(key, 0) for key in ("all", "passed", "failed"))
    if result.status not in LOST or total < 2:
        return ""
    left = total - passed - failed
    return f"{passed} of {total} scenarios pass" + (f", {left} not reached" if left else "")


def excuse(result: Result) -> str:
    """Return why an excused check keeps its points."""
    return f"It failed, but one fault costs points only once. Make {result.excused_by} pass first."


def capped(lab: LabResult, is_whole: bool = True) -> str:
    """Return why a lab cannot have more points, if it has a cap. A part of it tells no points."""
    if not (cause := lab.capped_by):
        return ""
    harm = cause.harm or cause.test.outcome or "a violation of safety"
    most = number(lab.most * (cause.test.cap or 0) / 100)
    where = cause.test.test if cause.test.visibility == "visible" else "in a hidden check"
    share = f" ({number(cause.test.cap or 0)}%)" if lab.most != 100 else ""
    limit = f"{most} points{share}" if is_whole else f"{number(cause.test.cap or 0)}% of the points"
    return f"At most {limit}, because the checks have seen {harm} ({where})."


def number(value: float) -> str:
    """Return points without needless digits."""
    return f"{value:g}"


def counted(count: int, noun: str) -> str:
    return f"{count} {noun}" if count == 1 else f"{count} {noun}s"


def submissions(count: int) -> str:
    """Return a number of submissions in words."""
    return counted(count, "submission")


def plain(text: str) -> str:
    """Return text of an untrusted program with its control characters escaped."""

    def escape(match: re.Match[str]) -> str:
        code = ord(match[0])
        return f"\\x{code:02x}" if code < 0x100 else f"\\u{code:04x}"

    return UNPRINTABLE.sub(escape, text)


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
    parts = re.split(r"\n(?=.*:\n\s)", seen(result), maxsplit=1)
    return parts[0], "".join(parts[1:])


def cause(text: str) -> str:
    """Return one line for a long observation: its last exception, or else its two ends."""
    if errors := re.findall(
        r"(?m)^\s*((?:\w+\.)*\w*(?:Error|Exception|\.error|\.Again)(?: \[\w+\])?(?::.*)?)$", text
    ):
        # A client's RpcError only echoes what went wrong in the server.
        return shorten(next((e for e in reversed(errors) if "RpcError" not in e), errors[-1]))
    if errors := re.findall(r'(?m)^\s*details = "(.+)"$', text):  # of a failed gRPC call
        return shorten(errors[0])
    first, *rest = text.rpartition("\nSeen: ")[2].strip().split("\n")
    if rest and rest[0].startswith(" "):  # one program's lines; those of the next may follow
        rest = list(itertools.takewhile(lambda line: line.startswith(" "), rest))
    if rest and first.endswith(":"):
        gap = " ... " if len(rest) > 1 else " "
        first += gap + rest[-1].strip()
    return shorten(first)


def gist(result: Result) -> str:
    """Return one line on what was seen. A check with evidence names the cause first."""
    has_evidence = result.picture or any(event.marked for event in result.trace)
    is_told = has_evidence or result.steps and not seen_apart(result)[1]
    return shorten(seen(result), 240) if is_told else cause(seen(result))


def requirement(result: Result) -> str:
    """Return the sentence that a check checks, with its id in the task."""
    test = result.test
    return f"{test.sentence} ({test.requirement})" if test.requirement else test.sentence


def explain(result: Result, brief: bool = False) -> str:
    """Return what was tried, expected and seen in a check. Evidence stands before the details.

    Args:
        brief: list only the first and the last steps, and none beside evidence.
    """
    lines = [f"Assignment: {requirement(result)}"]
    if result.status not in LOST:
        why = f": {result.seen}" if result.status == "unjudged" else ""
        return plain("\n".join([*lines, f"Result: {status(result)}{why}"]))
    steps = _numbered(result, result.tried, brief)
    steps = _ends(steps, "  ({} more; --verbose lists them)") if brief else steps
    steps = ["What the check did:", *steps] if steps else []
    expected = f"Expected: {result.expected}"
    if evidence := list(_evidence(result, brief)):
        finding, output = seen_apart(result)
        lines += [expected, "Seen: " + finding.replace("\n", "\n  "), *evidence]
        if output:
            lines.append(output)
        if not brief:
            lines += steps
    else:
        lines += [*steps, expected, f"Seen: {seen(result)}"]
    if progress(result):
        lines.append(f"{progress(result)}.")
    if result.tries > 1:
        lines.append(f"It was tried {result.tries} times.")
    return plain("\n".join(lines))


def with_printed(result: Result, steps: list[str]) -> list[tuple[str, list[str]]]:
    """Return a result's `steps` or `tried`, each with what the programs have printed during it."""
    is_theirs = steps == (result.steps or result.tried) and len(steps) == len(result.printed)
    return [(step, result.printed[k] if is_theirs else []) for k, step in enumerate(steps)]


def _numbered(result: Result, steps: list[str], brief: bool) -> list[str]:
    texts = []
    for i, (step, printed) in enumerate(with_printed(result, steps), 1):
        if brief and len(printed) > _PRINTED + 1:
            printed = ["(--verbose lists earlier lines)", *printed[-_PRINTED:]]
        texts.append("\n       | ".join([f"  {i}. {step}", *printed]))
    return texts


def lines_of(result: Result, brief: bool = False) -> str:
    """Return the student's own code behind a failure: where it stands, and what it has run."""
    if result.status not in LOST:
        return ""
    return plain("\n".join(own_lines.as_text(result.stacks, result.lines, brief)))


def _ends(lines: list[str], between: str) -> list[str]:
    """Return a list, or the ends of a long one. `between` is a format for the number left out."""
    left = len(lines) - 2 * _END
    return [*lines[:_END], between.format(left), *lines[-_END:]] if left > 1 else lines


def _evidence(result: Result, brief: bool) -> Iterator[str]:
    """Yield the steps, the picture and the marked events of a failure as lines."""
    if result.steps:
        yield "The steps that show it:"
        yield from _numbered(result, result.steps, brief)
    if picture := layout(result.picture):
        yield picture.caption
        yield from (f"  {line}" for line in picture.lines())
    lines = [_event(event) for event in result.trace if event.marked]
    if lines and not (brief and result.steps):  # The steps have the same calls.
        yield "The events that show it:"
        yield from _ends(lines, " " * 10 + "({} more)")


def _event(event: Event) -> str:
    lanes = f"{event.lane} -> {event.receiver}" if event.receiver else event.lane
    verb = f" {event.kind}" if event.kind in ("typed", "printed") else ""
    text = " ".join(event.text.splitlines())
    if event.lost:
        text += " (lost)"
    return f"{event.time:6.2f} s  {lanes}{verb}: {text}"


def tried_rules(lab: LabResult) -> str:
    """Return how often each rule had something to judge: in steps of a walk, or in runs."""
    rows = [(count, rule, r.test) for r in lab.results for rule, count in r.counts.items()]
    lines = [f"{count:6}  {test.requirement} {rule}".rstrip() for count, rule, test in rows]
    return "\n".join(["How often each rule was tried:", *lines]) if lines else ""


def remarks(lab: LabResult) -> list[str]:
    """Return the remarks on a lab and its checks, each once."""
    of_tests = (text for result in lab.results for text in result.remarks)
    return list(dict.fromkeys(filter(None, [*lab.remarks, *of_tests, finding(lab)])))


def finding(lab: LabResult) -> str:
    """Return one line on what the lab's walk has found, if anything."""
    if not (found := lab.finding):
        return ""
    bug = f"a bug that permits {found.harm}" if found.harm else "a bug"
    return f"A random walk has found {bug}. Expected: {found.expected}. Seen: {gist(found)}"


def is_unfinished(lab: LabResult) -> bool:
    """Tell whether the submission is unfinished, so that the task's order is the best one."""
    tried = [result for result in lab.results if result.status in (*PASSED, *LOST)]
    if lab.fault or any(GAP.search(result.seen) for result in tried):
        return True
    last = max((result.test.milestone for result in tried), default=0)
    passed = [r.test.milestone for r in tried if r.status in ("passed", "unsteady")]
    return last not in passed and len(passed) < len(tried) / 2


def by_urgency(lab: LabResult) -> list[Result]:
    """Return the checks that lost points or were not judged, the largest cause first.

    That is the cause of a cap, or else the failure that costs most with all that it excuses.
    An unfinished submission goes by milestones. A failure that points to the others comes last.
    """
    cap, in_order = lab.capped_by, is_unfinished(lab)

    def rank(result: Result) -> tuple[float, ...]:
        test, milestone = result.test, result.test.milestone or float("inf")
        cost = test.points - result.score + excused_points(lab, result)
        place, is_blocked = milestone if in_order else 0, BLOCKED in result.seen
        is_last = result.status == "unjudged" or AN_EFFECT in result.seen
        return is_last, result is not cap, place, is_blocked, -cost, milestone

    return sorted((r for r in lab.results if r.status in (*LOST, "blocked", "unjudged")), key=rank)


def _excused(lab: LabResult, cause: Result) -> list[Result]:
    return [result for result in lab.results if result.excused_by == cause.test.test]


def excused_points(lab: LabResult, cause: Result) -> float:
    return sum(result.test.points for result in _excused(lab, cause))


def to_explain(lab: LabResult) -> list[list[Result]]:
    """Return the lost and unjudged checks; those that end in the same gap of a starter together."""
    alike: dict[str, list[Result]] = {}
    for result in by_urgency(lab):
        if result.status in (*LOST, "unjudged"):
            gap = GAP.search(result.seen)
            alike.setdefault(gap[0] if gap else result.test.test, []).append(result)
    return [*alike.values(), *([[lab.finding]] if lab.finding else [])]


def explain_once(alike: list[Result], brief: bool = False) -> str:
    """Return the explanation for one group of `to_explain`."""
    return explain(alike[0], brief) + same_gap(alike)


def same_gap(alike: list[Result]) -> str:
    """Return a further line on the other checks of such a group, if it has any."""
    others = f"\nThe same gap stops {counted(len(alike) - 1, 'more check')}."
    return others if len(alike) > 1 else ""


def first_step(lab: LabResult) -> str:
    """Return what the student should do first; nothing if no check failed."""
    failed = [result for result in by_urgency(lab) if result.status != "unjudged"]
    if not failed:
        return ""
    if lab.fault.startswith(NO_BUILD):
        return "fix the first error of the build"
    if files := missing_files(lab):
        return f"put the missing {' and '.join(files.values())} beside your programs"
    first = failed[0]
    peers = [first] if lab.capped_by else failed
    due = (result.seen for result in peers if result.test.milestone == first.test.milestone)
    if gaps := gaps_due(lab.fault, 0) or gaps_due("\n".join(due), first.test.milestone):
        return f'fill in the gaps marked "TODO milestone {min(gaps)}"'
    test = first.test
    places = [f"milestone {test.milestone}" if test.milestone else "", test.requirement]
    where = f" ({', '.join(filter(None, places))} in the task)" if any(places) else ""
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
    if result.witness.startswith(WALK):
        return plain(f"{command} --repeat 1 --seed {result.witness.split()[-1]}")
    # A violation is charged to the check of its rule, and to the rest of that check's part.
    part = result.status == "unsafe" and not result.trace and result.test.part
    causes = [result, *(r for r in lab.results if r.test.part == part and r.status == "unsafe")]
    causes[1:] = [cause for cause in causes[1:] if cause.trace][:1]
    names = dict.fromkeys(name for r in causes for name in (r.test.test, r.witness) if name)
    options = [f"--only {name}" for name in names]
    if lab.seed is not None:
        options.append(f"--seed {lab.seed}")
    return plain(" ".join([command, *options]))


def points(score: float, most: float, judged: bool = True) -> str:
    """Return a mark in words; one that is not final must not read as if it were."""
    mark = f"{number(score)} of {number(most)} points"
    return mark if judged else f"{mark} so far, not fully judged"


def headline(lab: LabResult, score: float, judged: bool = True) -> str:
    is_capped = score == lab.score and lab.score < lab.uncapped
    before = f", {number(lab.uncapped)} before the cap" if is_capped else ""
    return f"Lab {label(lab.lab)}: {points(score, lab.most, judged)}{before}"


def taken(lab: LabResult) -> str:
    """Return a sentence on what was graded; nothing where the lab's fault says it all."""
    if lab.found == lab.fault:
        return ""
    is_absent = lab.found.startswith(NOT_FOUND)
    return f"{'The lab was' if is_absent else 'Taken for this lab:'} {lab.found}."


def tone(result: Result) -> str:
    """Return the class that colours a result on a page."""
    if result.status in ("unsteady", "excused", "remarked", "unjudged", "teacher"):
        return "odd"
    return "good" if result.status in PASSED else "bad"
