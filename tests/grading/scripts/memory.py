"""A model of the options that OUT remembers. It sees the script, and never settings.json."""

from collections import defaultdict
from copy import deepcopy
from dataclasses import dataclass, field
from itertools import product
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
    dropped: set[str] = field(default_factory=set)  # after a guess
    follows: dict[tuple[int, str], str] = field(default_factory=dict)  # by lab and option


class Memory:
    def __init__(self) -> None:
        self.files: dict[str, str] = {}
        self.works: dict[str, list[Work]] = defaultdict(list)
        self.downloads: dict[str, Download] = {}
        self.of_labs: Plan = {}
        self.last_given: Values = {}
        self.last_read: dict[str, str] = {}  # the text of each file of overrides
        self._of_older_works: dict[tuple, Values] = {}  # in the order of arrival
        self._rubrics: list[Value | None] = []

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
        if self.is_repeat(command) and not command.options.keys() & {"labs", "rubric"}:
            return sorted(self.downloads[command.download].of_labs)
        return sorted({work.lab for work in self.works[command.download]})

    def known(self, command: Grade) -> Download | None:
        """Return the earlier download that this one is, or from which it has submissions."""
        if self.is_repeat(command):
            return self.downloads[command.download]
        labs = set(self.labs(command))
        works = {_content(work) for work in self.works[command.download] if work.lab in labs}
        same_folder = self.downloads.get(command.download, Download())
        for download in same_folder, *reversed(self.downloads.values()):
            if download.of_labs.keys() >= labs and works & set(map(_content, download.works)):
                return download
        return None

    def own(self, command: Grade, lab: int) -> Values:
        """Return the options that a download keeps for a lab, if it was graded before."""
        download = self.known(command)
        if not download:
            return {}
        own = self._followed(download, lab)
        if self.is_repeat(command):
            own["labs"] = download.of_run.get("labs")
        last = self._class_list(self.last_given)
        has_all = last and all(work.student in last.text for work in download.works)
        own["roster"] = last if has_all else self._class_list(download.of_run)
        return own

    def _followed(self, download: Download, lab: int) -> Values:
        values = {}
        for option in download.of_labs.get(lab, {}):
            source = download
            while name := source.follows.get((lab, option)):
                source = self.downloads[name]
            values[option] = source.of_labs[lab][option]
        return values

    def _source(self, lab: int, option: str, value: Value | None, names) -> str | None:
        """Return one of these downloads that has this value of an option; the lab's week if any."""
        for name in sorted(names, key=lambda name: name != f"week{lab}"):
            download = self.downloads[name]
            if lab in download.of_labs and self._followed(download, lab)[option] == value:
                return name
        return None

    def _follow(self, command: Grade, download: Download, lab: int) -> None:
        """Note from which download this one has each option that was never typed for it."""
        known = self.known(command)
        others = [name for name in self.downloads if name != command.download]
        for option in OF_A_LAB:
            source = None
            if option in command.options:
                download.follows.pop((lab, option), None)
            elif known and lab in known.of_labs:
                source = next((name for name in others if self.downloads[name] is known), None)
            elif lab in self.of_labs:
                source = self._source(lab, option, self.of_labs[lab][option], others)
            if source:
                download.follows[lab, option] = source

    def _take_followers(self, name: str, lab: int) -> None:
        """A download that has most works of another, as a whole repository may, now leads."""
        contents = set(map(_content, self.works[name]))
        values = self._followed(self.downloads[name], lab)
        for follower, option in product(self.downloads.values(), values):
            if source := follower.follows.get((lab, option)):
                works = [work for work in self.downloads[source].works if work.lab == lab]
                shared = [work for work in works if _content(work) in contents]
                differs = self._followed(follower, lab)[option] != values[option]
                if differs and len(shared) > len(works) / 2:
                    follower.follows[lab, option] = name

    def guess_what_follows(self) -> None:
        """At an upgrade, an option counts as inherited if an earlier download has its value."""
        in_order = [name for name in self.works if name in self.downloads]
        for count, name in enumerate(in_order):
            download = self.downloads[name]
            download.follows = {}
            for lab, option in product(download.of_labs, OF_A_LAB):
                value = download.of_labs[lab][option]
                if source := self._source(lab, option, value, in_order[:count]):
                    download.follows[lab, option] = source

    def inherited(self, lab: int) -> Values:
        """Return the options that a new download takes for a lab."""
        source = self.of_labs.get(lab, self.last_given)
        inherited = _only(source, OF_A_LAB)
        if lab not in self.of_labs:
            if self._older_values("rubric", lab) == {None}:
                inherited["rubric"] = None
            if lab == 1 and self._older_edition():
                inherited["task-edition"] = self._older_edition()
        return inherited | {"roster": self._class_list(self.last_given)}

    def lacks_most(self, command: Grade) -> bool:
        """Tell whether the last class list lacks most students of a download."""
        last = self._class_list(self.last_given)
        students = {work.student for work in self.works[command.download]}
        missing = [student for student in students if last and student not in last.text]
        return 2 * len(missing) > len(students)

    def overrides(self, command: Grade) -> list[Value]:
        """Return the files that a run without --overrides reads, beside OUT's own."""
        if "overrides" in command.options:
            return []
        last = self.last_given.get("overrides")
        names = [last.word] if last else []
        own = (self.known(command) or Download()).of_run.get("overrides")
        if own and own.word not in names and self.files.get(own.word, own.text) != own.text:
            names.insert(0, own.word)
        return [Value(name, self.files.get(name, self.last_read[name])) for name in names]

    def files_read(self, command: Grade) -> list[Value]:
        """Return the overrides that a run reads in every release."""
        name = command.options.get("overrides", OWN_OVERRIDES)
        return [Value(name, self.files[name])] if name in self.files else []

    def note(self, command: Grade, plan: Plan, dropped=(), follows=True) -> None:
        """Remember a run that has graded. What a guess has dropped stays for later runs."""
        download = deepcopy(self.known(command) or Download())
        download.dropped = set(dropped)
        download.works = list(self.works[command.download])
        for lab, values in plan.items():
            download.of_run |= {"labs": None, "roster": None} | values
            if has_lab(values.get("rubric"), lab):
                used = _only(values, OF_A_LAB)
                waiting = download.dropped.intersection(OF_A_LAB)
                meant = self.inherited(lab) | self.own(command, lab)
                if follows:
                    self._follow(command, download, lab)
                download.of_labs[lab] = used | _only(meant, waiting)
                self.of_labs[lab] = used | _only(self.of_labs.get(lab, used), waiting)
        self.downloads.pop(command.download, None)  # The last graded comes last.
        self.downloads[command.download] = download
        for lab in plan.keys() & download.of_labs.keys() if follows else ():
            self._take_followers(command.download, lab)
        self._rubrics.append(self.given(command).get("rubric"))
        self.last_given |= self.given(command)

    def may_hide(self, lab: int) -> bool:
        """Tell whether a rubric that a lab could inherit hides a check, now or when it was used."""
        rubrics = [self.of_labs[lab]["rubric"]] if lab in self.of_labs else self._rubrics
        used = list(filter(None, rubrics))
        edited = [Value(name, self.files.get(name)) for name, _ in used]
        return any(hides(rubric, lab) for rubric in used + edited)

    def note_run_of_1_10(self, command: Grade, result: Result) -> None:
        """Remember what the record of 1.10.0 shows: a seed that all share, and lab 1's task."""
        given = self.given(command)
        for work in self.works[command.download]:
            is_graded = work.lab in self.labs(command) and has_lab(given.get("rubric"), work.lab)
            if is_graded and not work.folder:
                self._of_older_works[_content(work)] = given
        seeds = {seed for name in STUDENTS for lab in LABS for seed in result.of(name, lab, "seed")}
        self.last_given["seed"] = Value(seeds.pop()) if len(seeds) == 1 else None
        self.last_given["task-edition"] = self._older_edition()

    def _older_edition(self) -> Value | None:
        return max(filter(None, self._older_values("task-edition", 1)), default=None)

    def _older_values(self, option: str, lab: int) -> set[Value | None]:
        """Return the values with which 1.10.0 has graded each student's last work on a lab."""
        by_student = {}
        for (student, own_lab, _), values in self._of_older_works.items():
            if own_lab == lab:
                by_student[student] = values.get(option)
        return set(by_student.values())

    def note_run_of_1_11(self, command: Grade) -> None:
        """Remember a run of 1.11.0. Only the works tell a download's rubric and seed there."""
        plan = {lab: self._in_1_11(command, lab) for lab in self.labs(command)}
        self.note(command, plan, follows=False)
        graded = set(map(_content, self.works[command.download]))
        for download in self.downloads.values():
            shared = {work.lab for work in download.works if _content(work) in graded}
            for lab in shared & plan.keys() & download.of_labs.keys():
                download.of_labs[lab] = self.of_labs[lab] | {"map": download.of_labs[lab]["map"]}

    def _in_1_11(self, command: Grade, lab: int) -> Values:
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


def _only(values: Values, names) -> Values:
    return {name: values.get(name) for name in names}


def _content(work: Work) -> tuple:
    return work.student, work.lab, work.points


def has_lab(rubric: Value | None, lab: int) -> bool:
    return not rubric or f"\n{lab}," in rubric.text


def hides(rubric: Value | None, lab: int) -> bool:
    rows = rubric.text.splitlines() if rubric and rubric.text else []
    return any(row.startswith(f"{lab},") and row.endswith(",hidden") for row in rows)
