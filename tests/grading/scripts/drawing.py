"""Draw a semester from a seed: the teacher's habits, two weeks, and what happens after each."""

import random
from dataclasses import replace

from tests.grading.scripts import steps
from tests.grading.scripts.steps import (
    COLUMNS,
    LABS,
    OWN_OVERRIDES,
    STARTER,
    STUDENTS,
    Grade,
    HandIn,
    Options,
    Remove,
    Script,
    Upgrade,
    Work,
    Write,
)
from tests.grading.term.test_gradebooks import worksheet

PUNCTUAL = STUDENTS[:-1]
LATE = STUDENTS[-1]
RESITTING = "bob"


def draw(seed: int) -> Script:
    """Return a script, with an upgrade between two of its commands."""
    chance = random.Random(seed)
    semester = _Semester(chance)
    for lab in LABS:
        semester.week(lab)
    script = semester.script
    commands = [place for place, step in enumerate(script) if isinstance(step, Grade)]
    script.insert(chance.choice(commands[1:]), Upgrade())
    semester.correct(chance.choice(LABS))
    return script


class _Semester:
    def __init__(self, chance: random.Random) -> None:
        self.script: Script = []
        self._chance = chance
        self._omission_rate = chance.choice([0, 0.2, 0.4, 0.7])
        self._has_repositories = self._happens(0.4)
        self._names_labs = self._happens(0.7)
        self._rubrics = chance.choice(["none", "one", "one", "one", "weekly", "weekly"])
        self._rosters = chance.choice(["none", "list", "list", "moodle"])
        self._overrides = chance.choice(["one", "weekly", "weekly", "exports", "out", "mixed"])
        self._usual: dict[int, Options] = {}  # all options of each week's command
        self._works: dict[tuple[str, int], Work] = {}
        self._rows: dict[str, list[str]] = {}  # of each file of overrides

    def week(self, lab: int) -> None:
        self._usual[lab] = {}
        self._collect(lab)
        self._choose_rubric(lab)
        self._choose_roster(lab)
        self._choose_others(lab)
        self._repeat(lab)
        events = [self._late_work, self._resit, self._decide, self._decide, self._decide]
        events += [self._repeat, self._edit_rubric, self._lose_file, self._reset]
        for event in self._chance.sample(events, self._chance.randint(lab, lab + 1)):
            event(self._chance.randint(1, lab))

    def correct(self, lab: int) -> None:
        """Give the class another rubric or seed, and grade the lab's other downloads again."""
        self.script.append(self._rubric("corrected.csv", LABS))
        correction = self._chance.choice([{"rubric": "corrected.csv"}] * 3 + [{"seed": "8"}])
        usual = {"labs": str(lab), "roster": self._usual[lab].get("roster")}
        self.script.append(Grade(f"week{lab}", usual | correction))
        handed_in = {step.download for step in self.script if isinstance(step, HandIn)}
        for download in sorted(handed_in & {f"late{lab}", f"resit{lab}"}):
            self.script.append(Grade(download, usual))

    # The preparation of a week

    def _collect(self, lab: int) -> None:
        for student in PUNCTUAL:
            self._works[student, lab] = Work(student, lab, self._chance.choice([0, 40, 60]))
        if self._has_repositories and self._happens(0.6):
            # She works ahead in the first week, and repairs her old work in the second.
            [other] = set(LABS) - {lab}
            self._works["ann", other] = Work("ann", other)
            for student in PUNCTUAL:
                self._works.setdefault((student, other), Work(student, other, STARTER))
        works = [work for work in self._works.values() if self._has_repositories or work.lab == lab]
        if self._happens(0.3):
            works.append(Work("cy", lab, folder="final"))
            self._use(lab, "map", steps.table(f"map{lab}.csv", f"cy,{lab},final"))
        self._hand_in(f"week{lab}", lab, works)

    def _choose_rubric(self, lab: int) -> None:
        if self._rubrics == "weekly":
            self._use(lab, "rubric", self._rubric(f"rubric{lab}.csv", [lab]))
        elif self._rubrics == "one":
            self._usual[lab]["rubric"] = "rubric.csv"
            if lab == 1 or Remove("rubric.csv") in self.script or self._happens(0.2):
                self.script.append(self._rubric("rubric.csv", LABS))

    def _choose_roster(self, lab: int) -> None:
        if self._rosters == "moodle":
            people = [(student, student) for student in STUDENTS]
            text = worksheet(10 * lab, [""] * len(people), people)
            self._use(lab, "roster", Write(f"moodle{lab}.csv", text))
        elif self._rosters == "list":
            self._use(lab, "roster", steps.class_list("class.csv"))
            if self._happens(0.5):
                self._usual[lab]["column"] = f"{lab}={COLUMNS[lab]}"

    def _choose_others(self, lab: int) -> None:
        usual = self._usual[lab]
        if self._names_labs:
            usual["labs"] = str(lab)
        if self._happens(0.3):
            usual["seed"] = str(lab)
        if self._happens(0.3):
            usual["task-edition"] = self._chance.choice(["1.3.0", "1.5.0"])
        if self._overrides in ("one", "exports") and "overrides" in self._usual[1]:
            usual["overrides"] = self._usual[1]["overrides"]
        if self._overrides in ("one", "weekly", "exports") and self._happens(0.6):
            self._add_override(lab)

    # Events

    def _repeat(self, lab: int) -> None:
        self._grade(f"week{lab}", lab, {})

    def _late_work(self, lab: int) -> None:
        download = self._chance.choice([f"week{lab}", f"late{lab}"])
        self._hand_in(download, lab, [Work(LATE, lab, 60)])
        self._grade(download, lab, {})

    def _resit(self, lab: int) -> None:
        download = f"resit{lab}"
        self._hand_in(download, lab, [Work(RESITTING, lab)])
        own: Options = {}
        if self._happens(0.7):
            own["rubric"] = f"{download}.csv"
            self.script.append(self._rubric(own["rubric"], self._chance.choice([LABS, [lab]])))
        if self._happens(0.3):
            own["seed"] = "9"
        if self._rosters != "moodle" and self._happens(0.2):
            own["roster"] = "resitters.csv"
            self.script.append(steps.class_list("resitters.csv", [RESITTING]))
        self._grade(download, lab, own)
        if self._happens(0.6):
            self._repeat(lab)

    def _decide(self, lab: int) -> None:
        self._add_override(lab)
        self._repeat(lab)

    def _edit_rubric(self, lab: int) -> None:
        if name := self._usual[lab].get("rubric"):
            self.script.append(self._rubric(name, LABS if self._rubrics == "one" else [lab]))
        self._repeat(lab)

    def _lose_file(self, lab: int) -> None:
        option = self._chance.choice(["overrides", "overrides", "map", "rubric"])
        if name := self._usual[lab].get(option):
            self.script.append(Remove(name))
            for usual in self._usual.values():
                if usual.get(option) == name:
                    del usual[option]
        self._late_work(lab)

    def _reset(self, lab: int) -> None:
        option = self._chance.choice(["rubric", "labs", "map", "seed", "task-edition"])
        self._grade(f"week{lab}", lab, {option: None})

    # Parts of events

    def _add_override(self, lab: int) -> None:
        name = self._file_of_overrides(lab)
        rows = self._rows.setdefault(name, [])
        if rows and self._happens(0.2):
            rows.pop()
        # Without a roster, the grader refuses a row for a student who has handed in nothing.
        students = PUNCTUAL if self._rosters == "none" else STUDENTS
        student = self._chance.choice(["cy", self._chance.choice(students)])
        subject = f"{student},{self._chance.randint(1, lab)},"
        decision = self._chance.choice([",-3", ",-1", ",2", "35,", ","])
        rows[:] = [row for row in rows if not row.startswith(subject)]
        rows.append(f"{subject}{decision},Reson {len(self.script)}")
        self._use(lab, "overrides", steps.overrides(name, *rows))
        if name == OWN_OVERRIDES:
            del self._usual[lab]["overrides"]

    def _file_of_overrides(self, lab: int) -> str:
        names = {"one": "decided.csv", "weekly": f"decided{lab}.csv", "out": OWN_OVERRIDES}
        if self._overrides == "mixed":
            return self._chance.choice(list(names.values()))
        if self._overrides != "exports":
            return names[self._overrides]
        earlier = self._rows.get(f"export{len(self._rows)}.csv", [])
        name = f"export{len(self._rows) + 1}.csv"
        self._rows[name] = [row.replace("Reson", "Reason") for row in earlier]
        return name

    def _rubric(self, name: str, labs) -> Write:
        points = self._chance.choice([60, 60, 30, 20])
        if self._happens(0.05):
            return steps.rubric(name, labs, points, "true", field="hidden")
        return steps.rubric(name, labs, points, self._chance.choice(["visible", "hidden"]))

    def _hand_in(self, download: str, lab: int, works: list[Work]) -> None:
        if self._rosters == "moodle":
            ids = {student: id_ for id_, student in enumerate(STUDENTS, 10 * lab)}
            works = [replace(work, moodle_id=ids[work.student]) for work in works]
        self.script.append(HandIn(download, works))

    def _use(self, lab: int, option: str, file: Write) -> None:
        self.script.append(file)
        self._usual[lab][option] = file.name

    def _grade(self, download: str, lab: int, own: Options) -> None:
        # An option must have been given once before leaving it out can make a difference.
        is_first = not any(isinstance(step, Grade) for step in self.script)
        rate = self._omission_rate / 4 if is_first else self._omission_rate
        given = {name: value for name, value in self._usual[lab].items() if not self._happens(rate)}
        if "roster" not in given:
            given.pop("column", None)
        self.script.append(Grade(download, given | own))

    def _happens(self, probability: float) -> bool:
        return self._chance.random() < probability
