"""Run a command on a release, with what the allowed differences have typed out for it."""

import contextlib
import json
from collections.abc import Iterator
from dataclasses import replace

from tests.grading.scripts.course import Course
from tests.grading.scripts.differences import Turn
from tests.grading.scripts.graders import V1_11, Grader
from tests.grading.scripts.memory import OF_A_LAB, Value, has_lab
from tests.grading.scripts.results import Result
from tests.grading.scripts.steps import OWN_OVERRIDES, Grade, Options

_SAVED_AS = {"labs": ["needs_labs"], "roster": ["roster", "roster_lms"]}


def run(turn: Turn, release: Grader, course: Course) -> Result:
    """Return the result of the last run. A run takes only one rubric and one file of overrides."""
    commands = []
    for options in _options_of_labs(turn, course):
        for overrides in _overrides(turn, release):
            commands.append(turn.command.having(options | overrides))
    for column in turn.columns:
        commands.append(commands[-1].having({"column": column}))
    with course.with_lost_files(turn.overrides), _for_this_run_only(turn.command, course):
        results = [release.run(command, course.folder) for command in commands]
    return replace(results[-1], said="".join(result.said for result in results))


def _options_of_labs(turn: Turn, course: Course) -> list[Options]:
    by_lab = {}
    for lab, typed in turn.plan.items():
        if "map" not in turn.command.options and typed.get("map"):
            typed = typed | {"map": _if_it_applies(typed["map"], turn)}
        if has_lab(turn.in_force(lab)["rubric"], lab):
            by_lab[lab] = {name: course.word_for(value) for name, value in typed.items()}
    first = next(iter(by_lab.values()), {})
    if all(options == first for options in by_lab.values()):
        return [first]
    return [options | {"labs": str(lab)} for lab, options in by_lab.items()]


def _if_it_applies(map_file: Value, turn: Turn) -> Value | None:
    """Return a remembered map, unless the download lacks the lab or the folder that it names."""
    works = turn.memory.works[turn.command.download]
    rows = [f"{work.student},{lab},{work.folder}\n" for work in works for lab in turn.plan]
    return map_file if map_file.text in rows else None


def _overrides(turn: Turn, release: Grader) -> list[Options]:
    runs: list[Options] = [{"overrides": file.word} for file in turn.overrides]
    if "overrides" in turn.command.options:
        return [{}]
    if not runs:
        return [{"overrides": None} if turn.release_stops else {}]
    if release.name == V1_11 and len(runs) == 1:
        return [{}]  # It reads OUT's own file and the last one.
    return [{}, *runs] if OWN_OVERRIDES in turn.memory.files else runs


@contextlib.contextmanager
def _for_this_run_only(command: Grade, course: Course) -> Iterator[None]:
    """Keep 1.11.0 from passing an option on to new labs that the script has not given."""
    path = course.folder / "out/settings.json"
    before = json.loads(path.read_text()) if path.exists() else None
    yield
    if not before:
        return
    settings = json.loads(path.read_text())
    for option in {*OF_A_LAB, "labs", "roster", "overrides"} - command.options.keys():
        name = option.replace("-", "_")
        if option in OF_A_LAB:
            settings["of_new_labs"][name] = before["of_new_labs"][name]
        else:
            settings |= {key: before[key] for key in _SAVED_AS.get(option, [name])}
    path.write_text(json.dumps(settings))
