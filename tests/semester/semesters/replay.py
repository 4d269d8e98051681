"""The same files give the same marks, in whatever order they were written.

The downloads go into a fresh OUT, with only today's rows. These come shuffled, at other times, and
in one file. The rules themselves let only this depend on the order:

- The downloads, since `work` counts submissions. A row with `work` stops a run before that one.
- `points` that a run reads before a student's first submission make an empty one. Once a real one
  follows, the empty one keeps the number 1, even if the row is gone.
- A bare number stops a run that changes the possible points under it. And a replaced submission
  keeps its rubric, into which the bare numbers of its rows must fit.
- A check that was added to the rubric has no stored result until its download is graded again.
"""

from tests.semester.semesters.course import summary
from tests.semester.semesters.marks import COLUMNS, Row, possible
from tests.semester.semesters.semester import CLASS, NAMES, RUBRICS


def replay(semester):
    course = semester.course
    random = semester.random
    rows = semester.rows()
    random.shuffle(rows)
    [final] = [file for file, rubric in RUBRICS.items() if rubric == semester.rubric]
    rubric = final if all(_fits(semester, row) for row in rows) else "doubled.csv"
    empty = [one.name for one in semester if one.works and not one.works[0].download]
    counts = {name: int(name in empty) for name in NAMES}

    def grade(download, options, rows):
        lines = [["1", *(getattr(row, column) for column in COLUMNS)] for row in rows]
        course.write("again.csv", list(map(",".join, [["lab", *COLUMNS], *lines])))
        files = f"--roster {semester.roster} --overrides again.csv"
        course.grade(f"{download} again --labs 1 {files} {options}")
        assert not course.has_stopped

    for place, (download, files, names) in enumerate(semester.downloads, 1):
        course.download(download, files)
        for name in names:
            counts[name] += 1
        zeros = [name for name in empty if counts[name] == 1]
        ready = [row for row in rows if row.number <= counts.get(row.submission, 1)]
        ready = [row for row in ready if row.submission not in zeros and rubric == final]
        some = [row for row in ready if random.random() < 0.5]
        some += [Row("", name, points="0") for name in zeros]
        is_last = place == len(semester.downloads) and rubric == final
        own_rubric = "resit.csv" if download.startswith("resit") else rubric
        options = f"--rubric {own_rubric}" if place == 1 or own_rubric != rubric else ""
        grade(download, options, rows if is_last else some)
    if rubric != final:
        grade(CLASS, f"--rubric {final}", [])
        grade(CLASS, "", rows)
    marks = summary("out")
    again = summary("again")
    has_all_results = RUBRICS[rubric].keys() >= semester.rubric.keys()
    for student in semester:
        if has_all_results and not student.lacks_results(semester.rubric):
            assert again.get(student.name, "") == marks.get(student.name, ""), student.name


def _fits(semester, row):
    """Tell whether a row's points are possible, if its submission has today's rubric."""
    if not row.points or row.points.endswith("%"):
        return True
    return float(row.points) <= possible(semester.rubric, row.test)
