"""What the teacher has typed after `labs grade`."""

import argparse
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from labtools.grading.submissions import DEFAULT_RUBRIC, Unusable

# The options that OUT remembers: their names in the code, and on the command line.
REMEMBERED = {
    "labs": "labs",
    "rubric": "rubric",
    "roster": "roster",
    "column": "column",
    "map": "map",
    "overrides": "overrides",
    "seed": "seed",
    "task_edition": "task-edition",
    "simulate": "simulate",
    "packages": "with",
    "no_sandbox": "no-sandbox",
}


@dataclass(frozen=True)
class Request:
    """A command line. Of the remembered options, `given` has only those that were typed."""

    command: str  # as a line to paste
    subs: Path
    out: Path
    given: dict[str, Any]  # None stands for the default
    resets_overrides: bool
    new_marks: bool
    resend: bool
    jobs: int | None
    deadline: float | None
    scheduler: str | None

    @classmethod
    def of(cls, command: str, args: argparse.Namespace) -> Request:
        values = vars(args)
        given = {name: values[name] for name in REMEMBERED if _was_typed(values[name])}
        if given.get("rubric") == DEFAULT_RUBRIC:
            given["rubric"] = None
        for name, flag in REMEMBERED.items():
            if flag in args.reset and name != "overrides":  # That forgets only the missing files.
                if given.get(name) is not None:
                    raise Unusable(f"give either --{flag} or --reset {flag}")
                given[name] = None
        for_one_run = args.new_marks, args.resend, args.jobs, args.deadline, args.scheduler
        return cls(command, args.subs, args.out, given, "overrides" in args.reset, *for_one_run)


def _was_typed(value: object) -> bool:
    return value is not False and value not in (None, [])  # A seed of 0 equals False.
