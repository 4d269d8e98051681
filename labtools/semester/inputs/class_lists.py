"""Read the file of --roster: Moodle's grading worksheet, Canvas's gradebook, or a class list.

Moodle  Identifier,Full name,Email address,Status,Group,Grade,Maximum grade,...
        Participant 123,Jane Doe,jane@example.org,Submitted for grading,Team A,,100.00,...
Canvas  Student,ID,SIS User ID,SIS Login ID,Section,Lab 1 (456),...
            Points Possible,,,,,100.00,...
list    Name,ID,Email,Group,Login
        username,first_name,last_name,email,section,github_id,role    Classroom 50
        identifier,github_username,github_id,name,group_name          GitHub Classroom

Moodle translates every heading, so its columns are found by their order and their content.
"""

import re
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from labtools.catalog import LabId
from labtools.grading.submissions import Student, Unusable, tables
from labtools.semester.inputs.exports import CANVAS, MOODLE
from labtools.semester.inputs.identity import is_placeholder

_PARTICIPANT = re.compile(r"([^\d]*[^\W\d]\W*)(\d+)(?:\.0)?")
_EMAIL = re.compile(r"[^@\s]+@[^@\s]+")
_STATUS = "status", "statut", "estado", "stato", "статус"
# Of the parts of a status, an extension also has a number, but after a colon or with a year.
_LATE = re.compile(r"(?!.*(\d{4}|[:：]|early)).*\d")
_STATUS_WITH_TIME = re.compile(r" - .*\d")  # Moodle joins the parts alike in every language.
# Moodle's translations explain a draft in brackets, and no other state of a submission.
_DRAFT = re.compile(r".+[(（].+[)）]")
_REOPENED = {  # the status of a new attempt that has no submission yet, in Moodle's translations
    *("reopened", "erneut geöffnet", "rouvert", "reabierto", "re-abierto", "reaberto", "reaberta"),
    *("reoberta", "berrirekita", "riaperto", "heropend", "redeschis", "återöppnad"),
    *("vėl atidarytas", "tekrar açıldı", "dibuka kembali", "άνοιξε ξανά", "дозволено перездати"),
    *("разрешен повторный ответ", "أُعيد فتحه", "دوبارہ کھول دیا گیا"),
    *("重新开启", "再オープン", "다시 오픈됨"),
}
_GROUP_HEADING = re.compile(r"groupe?|groep|grupp?[eo]?|групп?[аы]")
_CLASSROOM = "identifier", "githubusername", "githubid", "name", "groupname"
_HEADINGS = {
    "name": r"(full|student)?name|student",
    "first": r"(first|given|fore)name",
    "last": r"(last|family|sur)name",
    "id": r"s?id|idnumber|student(id|number|no)",
    "email": r"e?mail(address)?",
    "group": r"groups?|team",
    "login": r"(github)?(login(id|name)?|username)",
}


@dataclass
class Line:
    """A student's row. `cells` is the very list that the table has."""

    student: Student
    cells: list[str]
    groups: list[str] = field(default_factory=list)  # the cells that may name the student's group
    keys: list[str] = field(default_factory=list)  # the school's ids and logins
    account: str = ""  # its name, once it is found
    login: str = ""  # in a class list
    github_id: str = ""  # GitHub fills it in, and only for a login that exists
    # In Moodle's words, such as "1 day 2 hours late"; None if the status column is not known.
    late: str | None = ""
    may_be_late: str = ""  # in that case, the cell that looks like a status with a time
    draft: str = ""  # Moodle's status, if it says that the files are not submitted
    identifier: str = ""  # in Moodle's worksheet, such as "Participant 22"
    is_reopened: bool = False  # Moodle waits for a new attempt.

    @property
    def aliases(self) -> set[str]:
        """What its account is called by the login. Only a login begins with @."""
        return {self.login, self.login.lower(), f"@{self.login.lower()}"} if self.login else set()


@dataclass
class ClassList:
    """A file with a row for each student. All cells are kept as they were read."""

    path: Path
    lms: str
    table: list[list[str]]  # the header is first
    lines: list[Line]
    grade: int = 0  # Moodle's column, which that of the maximum follows
    modified: int = 0  # Moodle's column for the date of the grade
    maxima: list[str] = field(default_factory=list)  # Canvas's row "Points Possible"
    changeable: int = 0  # Moodle's column "Grade can be changed", if it has one
    named: dict[LabId, str] = field(default_factory=dict)  # the titles that the teacher has chosen
    identifying: list[int] = field(default_factory=list)  # the columns that tell who is who
    has_logins: bool = False  # It is a class list with a column for them.
    groups: set[str] = field(default_factory=set)  # if their column has a known heading
    date: float = 0  # when the file was downloaded, or last saved


def read_class_list(path: Path) -> ClassList:
    """Return the class in a CSV file; raise Unusable if it is unclear."""
    with tables.located(str(path)):
        rows = tables.read_cells(path)
        for reader in _canvas, _classroom, _moodle, _plain:
            for top in range(min(len(rows), 10)):  # Excel's users put a title above the header
                width = max(map(len, rows[top:]))
                table = [row + [""] * (width - len(row)) for row in rows[top:]]
                if found := reader(path, _without_empty_columns(table)):
                    _check(found.lines)
                    found.date = path.stat().st_mtime
                    return found
    raise Unusable(
        f"{path} is neither Moodle's grading worksheet, nor Canvas's gradebook export, "
        "nor a class list whose header has name, id, email or login"
    )


def number_in(cell: str) -> float | None:
    """Return the number in a cell of an LMS, which has a decimal point or comma; else None."""
    hit = re.fullmatch(r"(-?\d[\d.,]*?)(?:[.,](\d+))?", "".join(cell.split()))
    if not hit:
        return None
    whole = re.sub("[.,]", "", hit[1])
    fraction = hit[2] or 0
    return float(f"{whole}.{fraction}")


def _without_empty_columns(table: list[list[str]]) -> list[list[str]]:
    columns = [column for column in zip(*table, strict=True) if "".join(column).strip()]
    return list(map(list, zip(*columns, strict=True)))


def _canvas(path: Path, table: list[list[str]]) -> ClassList | None:
    header = [_word(cell) for cell in table[0]]
    name_columns = 2 if header[:2] == ["lastname", "firstname"] else 1
    if header[: name_columns + 1] not in (["student", "id"], ["lastname", "firstname", "id"]):
        return None
    if "section" not in header:
        return None
    lines = []
    for row in table[1:]:
        if row[name_columns].strip():
            name = ", ".join(map(_text, row[:name_columns]))
            student = Student(name, _id(row[name_columns]))
            lines.append(Line(student, row, keys=_keys(header, row)))
    maxima = next((row for row in table if _word(row[0]) == "pointspossible"), [])
    identifying = list(range(header.index("section") + 1))
    return ClassList(path, CANVAS, table, lines, maxima=maxima, identifying=identifying)


def _keys(header: list[str], row: list[str]) -> list[str]:
    wanted = re.compile(f"sis.*|{_HEADINGS['login']}")
    return [cell for title, cell in zip(header, row, strict=True) if wanted.fullmatch(_word(title))]


def _moodle(path: Path, table: list[list[str]]) -> ClassList | None:
    header, *rows = table
    dates = [i for i, cell in enumerate(header) if i > 3 and re.search(r"[)）]\s*$", cell)]
    hits = [hit for row in rows if (hit := _PARTICIPANT.fullmatch(_text(row[0])))]
    if not dates or not hits or _PARTICIPANT.fullmatch(_text(header[0])):
        return None
    rows = [row for row in rows if _PARTICIPANT.fullmatch(_text(row[0]))]
    grade = _grade_column(rows, dates[0])
    modified = max(dates, key=lambda i: (_word(header[grade]) in _word(header[i]), i))
    has_names = grade > 2 and _word(header[1]) not in _STATUS
    after_name = 2 if has_names else 1
    status = next((i for i, title in enumerate(header) if _word(title) in _STATUS), 0)
    lines = []
    for hit, row in zip(hits, rows, strict=True):
        about = list(map(_text, row[after_name:grade]))
        email = next(filter(_EMAIL.fullmatch, about), "")
        name = _text(row[1]) if has_names else hit[1].strip()
        line = Line(Student(name, hit[2], email), row, about, _keys(header, row))
        line.identifier = hit[0]
        line.is_reopened = any(map(_says_reopened, row[1:grade]))
        if status:
            parts = _status(row[status]).split(" - ")
            line.late = next(filter(_LATE.match, parts), "").rstrip(" -")
            state = parts[0].rstrip(" -")
            line.draft = state if _DRAFT.fullmatch(state) else ""
        else:
            line.late = None
            cells = map(_status, row[1:grade])
            line.may_be_late = next(filter(_STATUS_WITH_TIME.search, cells), "").rstrip(" -")
        lines.append(line)
    changeable = dates[0] - 1 if dates[0] > grade + 2 else 0
    group = next((i for i in range(grade) if _GROUP_HEADING.fullmatch(_word(header[i]))), 0)
    groups = {_text(row[group]) for row in rows if group} - {""}
    return ClassList(
        path, MOODLE, table, lines, grade, modified, changeable=changeable, groups=groups
    )


def _status(cell: str) -> str:
    """Return a status with Moodle's hyphens, of which a spreadsheet may have made dashes."""
    return re.sub(r"(?<= )[\u2010-\u2015\u2212]", "-", _text(cell))


def _says_reopened(cell: str) -> bool:
    state, _, _ = _status(cell).partition(" - ")
    return state.rstrip(" -").lower() in _REOPENED


def _grade_column(rows: list[list[str]], first_date: int) -> int:
    """Return the place of Moodle's column for the grade, which that of the maximum follows."""

    def holds(column: int, test: Callable[[str], object]) -> bool:
        return all(test(row[column].strip()) for row in rows)

    # Only the maximum is the same number in each row, and has no number after it.
    maxima = [
        i
        for i in range(3, first_date)
        if holds(i, number_in)
        and len({number_in(row[i]) for row in rows}) == 1
        and not holds(i + 1, number_in)
        and holds(i - 1, lambda cell: not cell or number_in(cell) is not None)
    ]
    if not maxima:
        raise ValueError("it has no maximum grade: let the assignment use points, not a scale")
    return maxima[-1] - 1


def _classroom(path: Path, table: list[list[str]]) -> ClassList | None:
    header = list(map(_word, table[0]))
    columns = {key: header.index(key) for key in _CLASSROOM if key in header}
    if not {"identifier", "githubusername"} <= columns.keys():
        return None
    lines: dict[str, Line] = {}
    for row in table[1:]:
        cell = {key: _text(row[i]) for key, i in columns.items()}
        login = cell["githubusername"]
        team = cell.get("groupname")
        # Students can put anything under `name`, so only the teacher's identifier tells who it is.
        name = _id(cell["identifier"]) or login
        if not name:
            continue
        if name.casefold() in lines:
            raise ValueError(f"the identifier {name} is in two rows: give each student their own")
        email = name if _EMAIL.fullmatch(name) else ""
        id_ = name if re.fullmatch(r"[^@ ]*\d[^@ ]*", name) else ""
        student = Student(name, id_, email)
        groups = [team] if team else []
        github_id = cell.get("githubid", "")
        lines[name.casefold()] = Line(student, row, groups, login=login, github_id=github_id)
    identifying = list(columns.values())
    return ClassList(path, "", table, [*lines.values()], identifying=identifying, has_logins=True)


def _columns_by_heading(header: list[str]) -> dict[str, int]:
    """Return the place of the first column that fits each of `_HEADINGS`."""
    columns = {}
    for place, cell in reversed(list(enumerate(header))):
        for key, pattern in _HEADINGS.items():
            if re.fullmatch(pattern, _word(cell)):
                columns[key] = place
    return columns


def _plain(path: Path, table: list[list[str]]) -> ClassList | None:
    columns = _columns_by_heading(table[0])
    if not columns.keys() - {"group"}:
        return None
    header = list(map(_word, table[0]))
    if {"identifier", "sisloginid"} & set(header):
        raise ValueError("its columns are not those of the LMS: give it as it was downloaded")
    lines = []
    for row in table[1:]:
        cell = dict.fromkeys(_HEADINGS, "") | {key: _text(row[i]) for key, i in columns.items()}
        name = cell["name"] or f"{cell['first']} {cell['last']}".strip()
        if not name:
            keys = sorted([cell["id"], cell["email"], cell["login"]], key=is_placeholder)
            name = next(filter(None, keys), "")
        if name:
            student = Student(name, _id(cell["id"]), cell["email"])
            groups = [cell["group"]] if cell["group"] else []
            line = Line(student, row, groups, [student.id], login=cell["login"])
            if "githubid" in header:
                line.github_id = _text(row[header.index("githubid")])
            lines.append(line)
    identifying = list(columns.values())
    sheet = ClassList(path, "", table, lines, identifying=identifying)
    sheet.has_logins = "login" in columns
    sheet.groups = {group for line in lines for group in line.groups}
    return sheet


def _check(lines: list[Line]) -> None:
    if not lines:
        raise ValueError("it has no student")
    seen: set[str] = set()
    for line in lines:
        student = line.student
        if student.id in seen:
            raise ValueError(f"the id {student.id} is in two rows: keep one of them")
        if not is_placeholder(student.id):
            seen.add(student.id)


def _id(cell: str) -> str:
    if re.fullmatch(r"\d([.,]\d+)?E\+\d+", _text(cell), re.I):
        raise ValueError(f"Excel has shortened an id to {cell}: give the file as it was downloaded")
    has_thousands_separators = re.fullmatch(r"\d{1,3}([ ,.']\d{3})+", _text(cell))
    if has_thousands_separators:
        return re.sub(r"\D", "", cell)
    return re.sub(r"(?<=\d)[.,]0+$", "", _text(cell))


def _text(cell: str) -> str:
    unescaped = tables.unescape_formulas(cell)  # The file may be a gradebook that we wrote.
    return " ".join(unescaped.split())


def _word(heading: str) -> str:
    return re.sub(r"[\W_]", "", heading).casefold()
