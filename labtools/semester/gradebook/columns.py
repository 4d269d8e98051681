"""Find the column of each lab in Canvas's gradebook or a class list.

A wrong column overwrites other marks, so a title must leave no doubt, or the teacher must name it.
"""

import re

from labtools.catalog import TASKS, LabId, label, slug
from labtools.grading.submissions import Unusable, tables
from labtools.semester.inputs.class_lists import ClassList, number_in
from labtools.semester.inputs.exports import CANVAS, MOODLE

_NUMBER = re.compile(r"\((\d+)\)\s*$")  # by which Canvas knows an assignment
_LAB = r"(?:labs?|labor[^\W\d]*|лаб[^\W\d]*)(?: ?work| работа)?[\W_]*0*"
_ENDING = re.compile(r"(?<=\w{3})(?:s|ed|ing)$")  # so that "threaded" fits "threads"


def choose(
    sheet: ClassList | None, wishes: list[str], earlier: dict[LabId, str]
) -> dict[LabId, str]:
    """Give a roster the columns of earlier runs and of --column; raise Unusable if one is wrong.

    Return the columns for later runs.
    """
    if not sheet or sheet.lms == MOODLE:
        if wishes:
            raise Unusable("--column needs --roster with Canvas's gradebook or a class list")
        return earlier
    named: dict[LabId, str] = {}
    for wish in wishes:
        with tables.located(f"--column {wish}"):
            word, _, name = map(str.strip, wish.partition("="))
            if not name:
                raise ValueError("expected LAB=COLUMN, such as 2=70 or 2=Sockets")
            lab = tables.parse_lab(word.lower().replace(" ", ""))
            title = _title(sheet, name)
            others = [other for other in named if named[other] == title and other != lab]
            if others:
                raise ValueError(f"that is the column of lab {label(others[0])}")
            named[lab] = title
    taken = {_key(sheet, title) for title in named.values()}
    kept = {lab: title for lab, title in earlier.items() if _key(sheet, title) not in taken}
    sheet.named = kept | named
    return sheet.named


def of_lab(sheet: ClassList, lab: LabId) -> int | None:
    """Return the place of a lab's column, if exactly one fits."""
    titles = _titles(sheet)
    named = {named_lab: _key(sheet, title) for named_lab, title in sheet.named.items()}
    # A class list without the named column gets one by the lab's name, which must be found again.
    if lab in named and (sheet.lms == CANVAS or named[lab] in map(_folded, titles.values())):
        fitting = [i for i in titles if _key(sheet, titles[i]) == named[lab]]
    else:
        free = (i for i in titles if _key(sheet, titles[i]) not in named.values())
        fitting = [i for i in free if _is_for_marks(sheet, i) and _is_title_of(lab, titles[i])]
    return fitting[0] if len(fitting) == 1 else None


def _titles(sheet: ClassList) -> dict[int, str]:
    """Return the titles by their place, without those of the columns that tell who is who."""
    header = enumerate(sheet.table[0])
    if sheet.lms == CANVAS:
        return {i: title for i, title in header if _NUMBER.search(title)}
    return {i: title for i, title in header if i not in sheet.identifying}


def _title(sheet: ClassList, name: str) -> str:
    """Return the title that a teacher means by all of it, by its words, or by its number."""
    titles = _titles(sheet).values()
    fitting = [
        title
        for title in titles
        if _folded(name) in (_folded(title), _bare(title), _key(sheet, title))
    ]
    if len(fitting) == 1:
        return fitting[0]
    found = f"{len(fitting)} such columns" if fitting else "no such column"
    advice = f"choose from {', '.join(fitting or titles)}" if titles else "add one for marks"
    raise ValueError(f"{sheet.path.name} has {found}: {advice}")


def _is_for_marks(sheet: ClassList, column: int) -> bool:
    """Tell whether a column is an assignment's, or else holds numbers and not only notes."""
    cells = [line.cells[column].strip() for line in sheet.lines]
    if sheet.lms == CANVAS or not any(cells):
        return True
    return any(number_in(cell) is not None for cell in cells)


def _is_title_of(lab: LabId, title: str) -> bool:
    """Tell whether a title is a lab's name, followed only by words from its task's heading."""
    prefix = f"(?:{_LAB})?" if isinstance(lab, str) else _LAB
    hit = re.fullmatch(rf"{prefix}{re.escape(label(lab))}(\W.*)?", _bare(title))
    if not hit:
        return False
    task = TASKS / f"{slug(lab)}.md"  # A teacher's own lab has none there, and nor has a kit.
    heading = task.read_text("utf-8").partition("\n")[0] if task.is_file() else ""
    rest = _stems(hit[1] or "")
    # In "Lab 2 A", the letter names a part and is not the heading's article.
    return rest <= _stems(heading.partition(":")[2]) and rest != {"a"}


def _stems(text: str) -> set[str]:
    return {_ENDING.sub("", word) for word in re.findall(r"\w+", text.casefold())}


def _key(sheet: ClassList, title: str) -> str:
    """Return what identifies a column. In Canvas, it outlasts a new name of the assignment."""
    hit = _NUMBER.search(title)
    return hit[1] if hit and sheet.lms == CANVAS else _folded(title)


def _bare(title: str) -> str:
    return _folded(_NUMBER.sub("", title))


def _folded(title: str) -> str:
    return " ".join(title.casefold().split())
