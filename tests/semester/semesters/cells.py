"""Rules 6 to 8: what becomes of a cell."""

from dataclasses import dataclass, field

# Why a cell is held, in the words that the run must have.
MISSED = "should have replaced that|has our older grade"
IN_THE_WAY = "has a person's grade"
TAKEN_BACK = "that mark was taken back"
LOCKED = "is locked"
HOLDS = MISSED, IN_THE_WAY, TAKEN_BACK, LOCKED
# The other verdicts.
FILLED = "filled in"
KEPT = "stays, since a person has changed"
LEFT = "left alone"


@dataclass
class Cell:
    """A cell of a roster that was downloaded at `date`."""

    shown: float | None
    date: float
    is_locked: bool = False
    listed: list[tuple[float, float]] = field(default_factory=list)  # our dates and grades

    @property
    def last(self):
        before = [grade for date, grade in self.listed if date <= self.date]
        return before[-1] if before else "none"

    @property
    def since(self):
        return {grade for date, grade in self.listed if date > self.date}

    def needs_import(self, grade):
        return {self.shown, *self.since} != {grade}

    def verdict(self, grade, is_as_given, resend):
        if grade is None:
            return TAKEN_BACK if self.shown == self.last else LEFT
        if self.shown == grade:
            return LEFT if self.is_locked and self.needs_import(grade) else FILLED
        if self.shown in (None, self.last) or (is_as_given and grade != self.last):
            verdict = FILLED
        elif is_as_given or self.shown in (listed for _, listed in self.listed):
            verdict = FILLED if resend else MISSED
        elif grade == self.last:
            return KEPT
        else:
            verdict = IN_THE_WAY
        return LOCKED if self.is_locked else verdict

    def enter_in_list(self, grade, now):
        """List a grade that goes out now, or that the roster has shown to be right."""
        self.listed.append((now if self.needs_import(grade) else self.date, grade))
        self.listed.sort(key=lambda line: line[0])
