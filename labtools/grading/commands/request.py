"""What the teacher has typed after `labs grade`, and that command with an option put right."""

import argparse
import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from labtools.common.words import typed
from labtools.grading.commands import cli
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

    subs: Path
    out: Path
    given: dict[str, Any]  # None stands for the default
    new_marks: bool
    jobs: int | None
    deadline: int | None
    scheduler: str | None

    @classmethod
    def of(cls, args: argparse.Namespace) -> "Request":
        values = vars(args)
        given = {name: values[name] for name in REMEMBERED if _was_typed(values[name])}
        if given.get("rubric") == DEFAULT_RUBRIC:
            given["rubric"] = None
        if given.get("overrides") == args.out / "overrides.csv":  # It is read without the option.
            del given["overrides"]
        for name, flag in REMEMBERED.items():
            if flag in args.reset:
                if given.get(name) is not None:
                    raise Unusable(f"give either --{flag} or --reset {flag}")
                given[name] = None
        return cls(
            args.subs, args.out, given, args.new_marks, args.jobs, args.deadline, args.scheduler
        )

    def command(self, **changes: object) -> str:
        """Return this command as a line to paste, with other values for some options."""
        words: list[object] = ["grade", self.subs, self.out]
        for name, value in (self.given | changes).items():
            words += _as_words(name, value)
        if self.new_marks:
            words.append("--new-marks")
        for name in "jobs", "deadline", "scheduler":
            if value := getattr(self, name):
                words += [f"--{name}", value]
        return typed(words)


def as_typed(path: Path) -> Path:
    """Return an absolute path without the current folder at its start."""
    return Path(os.path.relpath(path)) if path.is_relative_to(Path.cwd()) else path


def _was_typed(value: object) -> bool:
    return value is not False and value not in (None, [])  # A seed of 0 equals False.


def _as_words(name: str, value: Any) -> Iterator[object]:
    flag = f"--{REMEMBERED[name]}"
    if value is None:
        yield from ("--reset", REMEMBERED[name])
    elif value is True:
        yield flag
    elif not isinstance(value, list):
        yield from (flag, value)
    elif name == "labs":
        yield from (flag, ",".join(map(cli.as_argument, value)))
    elif name == "column":
        for wish in value:
            yield from (flag, wish)
    else:
        yield from (flag, *value)
