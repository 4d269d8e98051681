"""Small submissions and results for the tests of what the grader reads and writes."""

import io
import tarfile
import zipfile
from pathlib import Path

from labtools.catalog import plain_folder
from labtools.datatypes import results
from labtools.datatypes.results import PASSED, LabResult, Result
from labtools.grading import reports
from labtools.grading.marks import Override, Overrides, Sheet
from labtools.grading.submissions import Submission, tables
from labtools.records.trace import Event
from labtools.semester.inputs.splitting import Roster
from labtools.semester.overrides.files import OPTIONAL, REQUIRED
from labtools.semester.overrides.rows import apply_row
from labtools.semester.reports.class_reports import write_class
from labtools.semester.reports.review import Overview
from labtools.semester.reports.student_reports import write_sheet


def lab_files(lab, prefix=""):
    """Return {path: text} of a plain solution."""
    paths = plain_folder(lab).glob("*.*")
    return {
        prefix + path.name: path.read_text("utf-8") for path in paths if "_pb2" not in path.name
    }


def put(folder, files):
    """Write {path: text or bytes} below a folder; return the folder."""
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content.encode() if isinstance(content, str) else content)
    return folder


def contents(folder):
    """Return {path: bytes} of all files below a folder."""
    files = [path for path in folder.rglob("*") if path.is_file()]
    return {path.relative_to(folder): path.read_bytes() for path in files}


def zipped(files):
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return buffer.getvalue()


def tarred(files, links=(), mode="w:gz"):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode=mode) as archive:
        for name, target in links:
            link = tarfile.TarInfo(name)
            link.type = tarfile.SYMTYPE
            link.linkname = target
            archive.addfile(link)
        for name, content in files.items():
            item = tarfile.TarInfo(name)
            data = content.encode() if isinstance(content, str) else content
            item.size = len(data)
            archive.addfile(item, io.BytesIO(data))
    return buffer.getvalue()


def result(name, status, visibility="visible", milestone=0, **fields):
    """Return the result of a test of lab 1 that is worth 10 points."""
    test = results.Test(1, name, 10, f"It {name}", "It must.", "", visibility, "R1", milestone)
    score = 10 if status in PASSED else 0
    return Result(test, score, status, **fields)


def lab(*rows, **fields):
    return LabResult(1, "lab1: server.py", results=list(rows), **fields)


def lost_ack():
    """Return a trace in which the ack of datagram 200 is lost, and the client never repeats it."""
    trace = [Event(0, "start", "client", "client.py")]
    for n in range(1, 201):
        trace.append(Event(n / 100, "message", "client", f"d | {n} | <100 bytes>", "grader"))
        trace.append(Event(n / 100, "message", "grader", f"a | {n + 1}", "client", n == 200))
    return [*trace, Event(5, "failure", "client", "the datagram again")]


def a_class():
    """Return results with every state of a lab."""

    def both(status, **fields):
        return result("acks", status, **fields), result("retries", status, **fields)

    no_module = "Seen: the server printed:\n    ModuleNotFoundError: No module named 'PIL'"
    no_retry = result("retries", "failed", expected="a retry", seen="none", trace=lost_ack())
    return {
        "ann": [lab(*both("passed"))],
        "bob": [lab(result("acks", "passed"), no_retry)],
        "cy": [lab(*both("blocked"), fault="Seen: SyntaxError: invalid syntax")],
        "di": [lab(*both("missing"), fault="Lab 1 was not found.")],
        "ed": [lab(*both("unjudged", seen="ed.rar cannot be unpacked"), fault=no_module)],
    }


def read_overrides(path, rubric):
    """Return the overrides of a file whose rows name each submission by its folder."""
    decided = Overrides()
    for place, row in tables.read_table(path, REQUIRED, OPTIONAL):
        with tables.located(place):
            lab = tables.parse_lab(row["lab"])
            override = decided.labs.setdefault((row["submission"], lab), Override())
            apply_row(row, override, lab, rubric)
    return decided


def write_reports(out, graded, overrides="", known=()):
    """Write the reports, but no gradebook, as `labs grade` does; return {path below OUT: text}."""
    roster = Roster({name: Submission(name, Path(name)) for name in graded})
    roster.submissions.update({submission.name: submission for submission in known})
    first_labs = next(iter(graded.values()))
    rubric = [row.test for row in first_labs[0].results]
    decided = Overrides()
    if overrides:
        decided = read_overrides(put(out, {"overrides.csv": overrides}) / "overrides.csv", rubric)
    for name, labs in graded.items():
        sheet = Sheet.of(roster.submissions[name], labs, decided)
        write_sheet(out, sheet, reports.write)
    write_class(out, roster, graded, decided, Overview(), reports.write)
    return {file.relative_to(out).as_posix(): file.read_text("utf-8") for file in out.rglob("*.*")}
