"""The wording that all reports share."""

import itertools
import re

from labtools.catalog import label
from labtools.grading.results import GAP, LOST, PASSED, LabResult, Result, gaps_due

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
# Control characters but tab and newline, marks that reorder text, and what XML forbids.
UNPRINTABLE = re.compile(
    r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff\ufffe\uffff]"
)


def status(result: Result) -> str:
    """Return how a test has ended, in words."""
    return STATUS[result.status] + (f" by {result.excused_by}" if result.excused_by else "")


def capped(lab: LabResult) -> str:
    """Return why a lab cannot have more points, if it has a cap."""
    if not (cause := lab.capped_by):
        return ""
    harm = cause.test.outcome or "a violation of safety"
    most = number(lab.most * (cause.test.cap or 0) / 100)
    return f"At most {most} points, because the checks have seen {harm} ({cause.test.test})."


def number(value: float) -> str:
    """Return points without needless digits."""
    return f"{value:g}"


def counted(count: int, noun: str) -> str:
    return f"{count} {noun}{'s' * (count != 1)}"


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
    """Return the first line of a text, cut to a width."""
    line = text.strip().partition("\n")[0]
    return line if len(line) <= width else f"{line[: width - 3]}..."


def seen(result: Result) -> str:
    """Return what was seen in a test, in words where that was an empty value."""
    return re.sub(r"\A(b?''|\[\]|\{\}|set\(\)|\s*\Z)(?=\n|\Z)", "nothing", result.seen)


def cause(text: str) -> str:
    """Return one line for a long observation: its last exception, or else its two ends."""
    if errors := re.findall(
        r"(?m)^\s*((?:\w+\.)*\w*(?:Error|Exception|\.error|\.Again)(?::.*)?)$", text
    ):
        # A client's RpcError only echoes what went wrong in the server.
        return shorten(next((e for e in reversed(errors) if "RpcError" not in e), errors[-1]))
    if errors := re.findall(r'(?m)^\s*details = "(.+)"$', text):  # of a failed gRPC call
        return shorten(errors[0])
    first, *rest = text.rpartition("\nSeen: ")[2].strip().split("\n")
    if rest and rest[0].startswith(" "):  # one program's lines; those of the next may follow
        rest = list(itertools.takewhile(lambda line: line.startswith(" "), rest))
    if rest and first.endswith(":"):
        first += f"{' ...' * (len(rest) > 1)} {rest[-1].strip()}"
    return shorten(first)


def requirement(result: Result) -> str:
    """Return the sentence that a test checks, with its id in the task."""
    test = result.test
    return f"{test.sentence} ({test.requirement})" if test.requirement else test.sentence


def explain(result: Result) -> str:
    """Return what was tried, expected and seen in a test."""
    lines = [f"Assignment: {requirement(result)}"]
    if result.status in LOST:
        lines += ["What the check did:"] * bool(result.tried)
        lines += [f"  {i}. {step}" for i, step in enumerate(result.tried, 1)]
        lines += [f"Expected: {result.expected}", f"Seen: {seen(result)}"]
        lines += [f"It was tried {result.tries} times."] * (result.tries > 1)
    else:
        why = f": {result.seen}" if result.status == "unjudged" else ""
        lines.append(f"Result: {status(result)}{why}")
    return plain("\n".join(lines))


def remarks(lab: LabResult) -> list[str]:
    """Return the remarks on a lab and its tests, each once."""
    of_tests = (text for result in lab.results for text in result.remarks)
    return list(dict.fromkeys([*lab.remarks, *of_tests]))


def to_explain(lab: LabResult) -> list[list[Result]]:
    """Return the lost and unjudged tests; those that end in the same gap of a starter together."""
    alike: dict[str, list[Result]] = {}
    for result in lab.results:
        if result.status in (*LOST, "unjudged"):
            gap = GAP.search(result.seen)
            alike.setdefault(gap[0] if gap else result.test.test, []).append(result)
    return list(alike.values())


def explain_once(alike: list[Result]) -> str:
    """Return the explanation for one group of `to_explain`."""
    others = f"\nThe same gap stops {counted(len(alike) - 1, 'more test')}."
    return explain(alike[0]) + others * (len(alike) > 1)


def first_step(lab: LabResult) -> str:
    """Return what the student should do first; nothing if no test failed."""
    failed = [result for result in lab.results if result.status in (*LOST, "blocked")]
    if not failed:
        return ""
    first = min(failed, key=lambda result: result.test.milestone or float("inf"))
    due = (result.seen for result in failed if result.test.milestone == first.test.milestone)
    if gaps := gaps_due(lab.fault, 0) or gaps_due("\n".join(due), first.test.milestone):
        return f'fill in the gaps marked "TODO milestone {min(gaps)}"'
    test = first.test
    places = [f"milestone {test.milestone}" * bool(test.milestone), test.requirement]
    where = f" ({', '.join(filter(None, places))} in the task)" if any(places) else ""
    if lab.fault:
        return f"make the programs start and answer{where}"
    return f'make "{test.name}" pass{where}'


def points(score: float, most: float, judged: bool = True) -> str:
    """Return a mark in words; one that is not final must not read as if it were."""
    return f"{number(score)} of {number(most)} points{' so far, not fully judged' * (not judged)}"


def headline(lab: LabResult, score: float, judged: bool = True) -> str:
    return f"Lab {label(lab.lab)}: {points(score, lab.most, judged)}"


def taken(lab: LabResult) -> str:
    """Return a sentence on what was graded; nothing where the lab's fault says it all."""
    if lab.found == lab.fault:
        return ""
    is_absent = lab.found.startswith("not found")
    return f"{'The lab was' if is_absent else 'Taken for this lab:'} {lab.found}."


def tone(result: Result) -> str:
    """Return the class that colours a result on a page."""
    if result.status in ("unsteady", "excused", "remarked", "unjudged", "teacher"):
        return "odd"
    return "good" if result.status in PASSED else "bad"
