"""A short script for each allowed difference."""

from tests.grading.scripts.steps import (
    STARTER,
    Grade,
    HandIn,
    Remove,
    Script,
    Upgrade,
    Work,
    class_list,
    overrides,
    rubric,
)


def _grade(download: str, **options: str | None) -> Grade:
    return Grade(download, options)


COURSE: Script = [
    HandIn("week1", [Work("ann", 1, 60), Work("bob", 1, 0)]),
    HandIn("week2", [Work("ann", 2, 60)]),
    HandIn("late", [Work("dee", 1, 60)]),
    HandIn("term", [Work("cy", 1), Work("cy", 2), Work("dee", 1), Work("dee", 2, STARTER)]),
    rubric("open.csv", points=30),
    rubric("hiding.csv", visibility="hidden"),
    class_list("class.csv"),
    overrides("first.csv", "ann,1,,-3,Three days late"),
    overrides("second.csv", "ann,1,,-1,One day late"),
]
_WITH_TWO_FILES = [
    _grade("week1", rubric="open.csv", overrides="first.csv"),
    _grade("week2", rubric="open.csv", overrides="second.csv"),
]

# By the title of their row. Each follows COURSE.
EXAMPLES: dict[str, Script] = {
    "Left-out options are remembered": [
        Upgrade(),
        _grade("week1", rubric="open.csv"),
        _grade("week2"),
    ],
    "A download keeps its own options": [
        Upgrade(),
        _grade("week1", rubric="hiding.csv", labs="1"),
        _grade("late", rubric="open.csv", labs="1"),
        _grade("week1"),
    ],
    "A script goes on at a guess": [
        Upgrade(),
        _grade("term", rubric="open.csv"),
    ],
    "A list of other students is not used": [
        Upgrade(),
        class_list("few.csv", ["dee"]),
        _grade("late", rubric="open.csv", roster="few.csv"),
        _grade("week1"),
    ],
    "A hidden check stays hidden": [
        Upgrade(),
        _grade("week1", rubric="hiding.csv", labs="1"),
        _grade("term"),
    ],
    "Earlier overrides are read again": [
        Upgrade(),
        overrides("late.csv", "dee,1,,-3,Late"),
        _grade("week1", rubric="open.csv", roster="class.csv", overrides="late.csv"),
        Remove("late.csv"),
        _grade("late", rubric="open.csv", roster="class.csv"),
    ],
    "An unknown field hides no check": [
        Upgrade(),
        rubric("mistaken.csv", visibility="true", field="hidden"),
        _grade("week1", rubric="mistaken.csv"),
    ],
    "Other labs keep their columns": [
        Upgrade(),
        _grade("week1", rubric="open.csv", roster="class.csv", labs="1", column="1=First"),
        _grade("week2", labs="2", column=None),
    ],
    "Rows of two files add up": [Upgrade(), *_WITH_TWO_FILES, *_WITH_TWO_FILES],
    "A replaced row stays replaced": [*_WITH_TWO_FILES, Upgrade(), *_WITH_TWO_FILES],
    "An upgrade keeps recorded marks": [
        _grade("week1", rubric="open.csv"),
        Upgrade(),
        _grade("week1", rubric=None),
    ],
}
