"""A model of the options that OUT remembers. It sees the script, and never settings.json."""

from collections import defaultdict
from dataclasses import dataclass, field
from typing import NamedTuple

from tests.grading.scripts.results import Result
from tests.grading.scripts.steps import LABS, OWN_OVERRIDES, STUDENTS, Grade, Work

OF_A_LAB = "rubric", "map", "seed", "task-edition"


class Value(NamedTuple):
    word: str
    text: str | None = None  # of the file that it names, when it was used


Values = dict[str, Value | None]  # by option; None stands for the default
Plan = dict[int, Values]  # for each lab that a run grades


@dataclass
class Download:
    """What a download was last graded with."""

    works: list[Work] = field(default_factory=list)
    of_run: Values = field(default_factory=dict)
    of_labs: Plan = field(default_factory=dict)


class Memory:
    def __init__(self) -> None:
        self.files: dict[str, str] = {}
        self.works: dict[str, list[Work]] = defaultdict(list)
        self.downloads: dict[str, Download] = {}
        self.of_labs: Plan = {}
        self.last_given: Values = {}
        self.last_read: dict[str, str] = {}  # the text of each file of overrides
        self._is_hidden: dict[int, bool] = {}

    def given(self, command: Grade) -> Values:
        options = command.options.items()
        return {name: word and Value(word, self.files.get(word)) for name, word in options}

    def is_repeat(self, command: Grade) -> bool:
        download = self.downloads.get(command.download)
        return bool(download) and download.works == self.works[command.download]

    def named_labs(self, command: Grade) -> Value | None:
        if "labs" not in command.options and self.is_repeat(command):
            return self.downloads[command.download].of_run.get("labs")
        return self.given(command).get("labs")

    def labs(self, command: Grade) -> list[int]:
        if named := self.named_labs(command):
            return [int(lab) for lab in named.word.split(",")]
        return sorted({work.lab for work in self.works[command.download]})

    def own(self, command: Grade, lab: int) -> Values:
        """Return the options that a download keeps for a lab, if it was graded before."""
        download = self.downloads.get(command.download)
        if not download:
            return {}
        own = dict(download.of_labs.get(lab, {}))
        if self.is_repeat(command):
            own["labs"] = download.of_run.get("labs")
            last = self._class_list(self.last_given)
            has_all = last and all(work.student in last.text for work in download.works)
            own["roster"] = last if has_all else self._class_list(download.of_run)
        return own

    def inherited(self, lab: int) -> Values:
        """Return the options that a new download takes for a lab."""
        source = self.of_labs.get(lab, self.last_given)
        inherited = {name: source.get(name) for name in OF_A_LAB}
        return inherited | {"roster": self._class_list(self.last_given)}

    def overrides(self, command: Grade) -> list[Value]:
        """Return the files that a run without --overrides reads, beside OUT's own."""
        if "overrides" in command.options:
            return []
        last = self.last_given.get("overrides")
        names = [last.word] if last else []
        own = self.downloads.get(command.download, Download()).of_run.get("overrides")
        if own and own.word not in names and self.files.get(own.word, own.text) != own.text:
            names.insert(0, own.word)
        return [Value(name, self.files.get(name, self.last_read[name])) for name in names]

    def files_read(self, command: Grade) -> list[Value]:
        """Return the overrides that a run reads in every release."""
        name = command.options.get("overrides", OWN_OVERRIDES)
        return [Value(name, self.files[name])] if name in self.files else []

    def note(self, command: Grade, plan: Plan) -> None:
        """Remember a run that has graded."""
        self.note_hidden(command, plan)
        download = self.downloads.setdefault(command.download, Download())
        download.works = list(self.works[command.download])
        for lab, values in plan.items():
            download.of_run |= {"labs": None, "roster": None} | values
            if has_lab(values.get("rubric"), lab):
                self.of_labs[lab] = {name: values.get(name) for name in OF_A_LAB}
                download.of_labs[lab] = self.of_labs[lab]
        self.last_given |= self.given(command)

    def note_hidden(self, command: Grade, plan: Plan) -> None:
        hidden = set() if "rubric" in command.options else self.hidden_labs(command)
        for lab, values in plan.items():
            if has_lab(values.get("rubric"), lab):
                self._is_hidden[lab] = lab in hidden or hides(values.get("rubric"), lab)

    def hidden_labs(self, command: Grade) -> set[int]:
        last = self.last_given.get("rubric")
        return {lab for lab in LABS if self._is_hidden.get(lab, hides(last, lab))}

    def note_older_run(self, plan: Plan, result: Result) -> None:
        """Remember what the record of 1.10.0 shows: a seed that all share, and lab 1's task."""
        seeds = {seed for name in STUDENTS for lab in LABS for seed in result.of(name, lab, "seed")}
        self.last_given["seed"] = Value(seeds.pop()) if len(seeds) == 1 else None
        if 1 in plan:
            self.last_given["task-edition"] = plan[1].get("task-edition")

    def in_1_11(self, command: Grade, lab: int) -> Values:
        """Return the options by which 1.11.0 grades a lab."""
        own = self.own(command, lab) if self.is_repeat(command) else {}
        kept = {name: own[name] for name in ("labs", "map") if own.get(name)}
        return self.inherited(lab) | kept | self.given(command)

    def may_have_resubmitted(self, student: str, lab: int) -> bool:
        """Tell whether a student's lab is missing from its week, or has several versions."""
        works = [work for works in self.works.values() for work in works]
        versions = {work.points for work in works if (work.student, work.lab) == (student, lab)}
        return student == STUDENTS[-1] or len(versions) != 1

    def _class_list(self, values: Values) -> Value | None:
        roster = values.get("roster")
        return roster if roster and not roster.word.startswith("moodle") else None


def has_lab(rubric: Value | None, lab: int) -> bool:
    return not rubric or f"\n{lab}," in rubric.text


def hides(rubric: Value | None, lab: int) -> bool:
    rows = rubric.text.splitlines() if rubric and rubric.text else []
    return any(row.startswith(f"{lab},") and row.endswith(",hidden") for row in rows)
