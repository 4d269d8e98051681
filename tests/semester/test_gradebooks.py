"""What goes back into the LMS: the marks in its own file, and the reports in one zip."""

import csv
import io
import re
import tarfile
import zipfile

import pytest

from labtools.grading.submissions import Student, Unusable, tables
from labtools.semester.inputs.class_lists import read_class_list
from tests.grading.samples import put, tarred, zipped
from tests.semester.works import CORRECTED, canvas, moodle, work

CANVAS = """\
Student,ID,SIS User ID,SIS Login ID,Section,Exam 1 (70),Lab 1: UDP (71),Lab 2 (72),Lab 12 (73)
,,,,,Manual Posting,,,
    Points Possible,,,,,50.00,10.00,100.00,100.00
"Lee, Ann",1,s1,ann,A,-1.00,,77.00,
"Roe, Bob",2,s2,bob,A,EX,,,3.00
"Wu, Cy",3,s3,cy,A,,8.50,,
"""
GERMAN = (
    "ID,Vollständiger Name,E-Mail-Adresse,Status,Gruppe,Bewertung,Bestwertung,Bewertung kann "
    "geändert werden,Zuletzt geändert (Abgabe),Zuletzt geändert (Bewertung),Feedback als Kommentar"
)
PARTICIPANTS = ("Ann Lee", "ann"), ("Bob Roe", "bob"), ("Cy Wu", "cy")


def worksheet(first_id, groups=("", "", ""), people=PARTICIPANTS):
    rows = [
        f'Teilnehmer/in{first_id + n},{name},{mail}@example.org,Neu,{group},,"20,00",Ja,-,-,Gut'
        for n, ((name, mail), group) in enumerate(zip(people, groups, strict=True))
    ]
    return "\n".join([GERMAN, *rows, ""])


def with_grades(sheet, *grades):
    """Return a worksheet whose first rows have these grades."""
    header, *rows = sheet.splitlines(keepends=True)
    for place, grade in enumerate(grades):
        rows[place] = rows[place].replace(',,"20,00"', f',{grade},"20,00"')
    return "".join([header, *rows])


def anonymous(sheet):
    """Return a worksheet without its columns of names and email addresses."""
    return re.sub(r"(?m)^([^,]*),[^,]*,[^,]*", r"\1", sheet)


def cells(text):
    return list(csv.reader(io.StringIO(text)))


def as_excel_saves(text, delimiter, encoding):
    file = io.StringIO()
    csv.writer(file, delimiter=delimiter).writerows([*cells(text), [""] * 4])
    return file.getvalue().encode(encoding)


def feedback(teacher):
    with zipfile.ZipFile(teacher.out / "feedback.zip") as archive:
        return {name: archive.read(name) for name in archive.namelist()}


def test_without_its_roster_an_lms_gets_no_file_that_it_would_import(teacher):
    teacher.download("week1.zip", canvas("ann_1", 10), moodle("Owls_5", 1, 60))
    said = teacher.grade("week1.zip")
    assert "not for import into Canvas" in said and "not for import into Moodle" in said
    assert teacher.table()[0] == ["Name", "SID", "Email", "Lab 1", "Total"]


def test_the_unscaled_gradebooks_of_an_older_format_are_removed(teacher):
    teacher.resume("late_work", "1.11.0")
    assert (teacher.out / "gradebooks/lab1.csv").exists()
    teacher.grade("week1.zip")
    assert not list(teacher.out.glob("gradebooks/*"))


@pytest.mark.parametrize("form", [(",", "utf-8"), (";", "utf-8-sig"), ("\t", "utf-16")])
def test_canvas_s_export_comes_back_with_only_our_column_and_our_students(teacher, form):
    teacher.download("week1.zip", canvas("leeann_1", 10), canvas("roebob_2", 11, 1, 60))
    roster = teacher.export("canvas.csv", as_excel_saves(CANVAS, *form))
    assert "is lab 1, scaled from 100 to 10" in teacher.grade("week1.zip", "--roster", roster)
    assert teacher.table() == [
        ["Student", "ID", "SIS User ID", "SIS Login ID", "Section", "Lab 1: UDP (71)"],
        ["", "", "", "", "", ""],
        ["    Points Possible", "", "", "", "", "10.00"],
        ["Lee, Ann", "1", "s1", "ann", "A", "10"],
        ["Roe, Bob", "2", "s2", "bob", "A", "6"],
    ]
    assert teacher.marks() == {"leeann_1": ["100"], "roebob_2": ["60"], "Wu, Cy": [""]}


def test_a_mark_from_elsewhere_is_named_and_stays_out_of_a_later_lab_s_file(teacher):
    roster = teacher.export("canvas.csv", CANVAS)
    teacher.download("week2.zip", canvas("leeann_1", 20, 2))
    assert "grade 77.00" in teacher.grade("week2.zip", "--roster", roster, status=2)
    assert teacher.table()[3:] == []
    teacher.download("week1.zip", canvas("leeann_1", 10))
    teacher.grade("week1.zip", "--roster", roster, status=2)
    assert teacher.table()[3][5:] == ["10"]


def test_a_student_who_handed_in_nothing_can_get_points_until_work_comes(teacher):
    roster = "--roster", teacher.export("canvas.csv", CANVAS.replace("77.00", ""))
    teacher.download("week2.zip", canvas("leeann_1", 20, 2))
    teacher.decide("2,2,0")
    teacher.grade("week2.zip", *roster)
    assert [row[5] for row in teacher.table()[3:]] == ["100", "0"]
    teacher.download("late.zip", canvas("roebob_LATE_2", 21, 2))
    assert "Lab 2 is held" in teacher.grade("late.zip", *roster, status=2)
    teacher.decide()
    assert "changed from 0 to 100 (new submission" in teacher.grade("late.zip", *roster)


@pytest.mark.parametrize("form", [(",", "utf-8-sig"), (";", "utf-8-sig")])
def test_moodle_s_worksheet_gets_a_scaled_grade_and_a_date_in_any_language(teacher, form):
    teacher.download("week1.zip", moodle("Ann Lee_11"), moodle("Bob Roe_12", 1, 60))
    teacher.decide("Ann Lee,1,,5")
    teacher.grade(
        "week1.zip", "--roster", teacher.export("w.csv", as_excel_saves(worksheet(11), *form))
    )
    table = teacher.table()
    expected = cells(worksheet(11))
    for row, wanted, grade in zip(table[1:], expected[1:], ["20", "12"], strict=False):
        assert re.fullmatch(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC", row[9])
        wanted[5] = grade
        wanted[9] = row[9]
    assert table == expected


def test_moodle_s_weeks_are_joined_although_each_has_new_ids(teacher):
    twins = [("Ann Lee", "ann"), ("Ann Lee", "lee"), ("Cy Wu", "cy")]
    teacher.download("week1.zip", moodle("Ann Lee_11"), moodle("Ann Lee_12", 1, 60))
    teacher.download("week2.zip", moodle("Ann Lee_22", 2, 40), moodle("Cy Wu_23", 2))
    first = teacher.export("1.csv", worksheet(11, people=twins))
    teacher.grade("week1.zip", "--roster", first)
    teacher.grade("week2.zip", "--roster", teacher.export("2.csv", worksheet(21, people=twins)))
    assert list(teacher.marks().values()) == [["100", ""], ["60", "40"], ["", "100"]]
    assert [row[5] for row in teacher.table()[1:]] == ["", "8", "20"]
    assert "of another assignment" in teacher.grade("week2.zip", "--roster", first, status=2)
    assert teacher.table() == cells(first.read_text("utf-8"))


def test_without_a_worksheet_only_the_name_joins_moodle_s_weeks(teacher):
    teacher.download("week1.zip", moodle("Ann_11"), moodle("Bob_12"))
    teacher.download("week2.zip", moodle("Ann_21", 2, 40))
    teacher.download("namesake.zip", moodle("Ann_22", 2, 60))
    for name in "week1.zip", "week2.zip", "namesake.zip":
        teacher.grade(name)
    assert list(teacher.marks().values()) == [["100", "40"], ["", "60"], ["100", ""]]


def test_a_group_s_mark_goes_to_its_members_and_never_to_the_student_with_its_id(teacher):
    teacher.download("week1.zip", moodle("Team A_13", 1, 60))
    teacher.grade("week1.zip")
    assert not (teacher.out / "feedback.zip").exists()
    roster = "--roster", teacher.export("w.csv", worksheet(11, ["Team A", "Team A", "Team B"]))
    teacher.decide("Team A,1,,10", "Bob Roe,1,,-20")
    teacher.grade("week1.zip", *roster)
    assert ([row[5] for row in teacher.table()[1:]], teacher.graded) == (["14", "10", ""], 0)
    assert not (teacher.out / "feedback.zip").exists()  # Both members would get either report.
    teacher.grade("week1.zip", "--reset", "roster")
    assert teacher.marks() == {"Ann Lee": ["70"], "Bob Roe": ["50"], "Cy Wu": [""]}


def test_the_gradebook_has_a_row_for_each_member_and_no_0_for_unjudged_work(teacher):
    team = "  - :name: Ян\n    :sid: 7\n  - :name: =A1\n    :sid: 8\n"
    alone = "  - :name: Ed\n    :sid: 9\n"
    metadata = f"submission_1:\n  :submitters:\n{team}submission_2:\n  :submitters:\n{alone}"
    files = {"submission_metadata.yml": metadata, "submission_2/lab1.rar": "cannot be unpacked"}
    teacher.decide("Ян,1,,-4.5")
    teacher.grade(teacher.download("week1.zip", files, work("submission_1/")), status=2)
    assert (teacher.out / "gradebook.csv").read_text("utf-8").startswith("\ufeffName,SID,")
    marks = {row[0]: row[3] for row in teacher.table()[1:]}
    assert marks.pop("Ed", "") == ""
    assert marks == {"Ян": "95.5", "'=A1": "100"}


def test_gradescope_s_groups_may_change_from_week_to_week(teacher):
    def export(number, lab, *students):
        people = "".join(
            f"  - :name: {name}\n    :email: {name}@example.org\n" for name in students
        )
        metadata = {"submission_metadata.yml": f"submission_{number}:\n  :submitters:\n{people}"}
        teacher.download(f"{lab}.zip", metadata, work(f"submission_{number}/", lab))
        teacher.grade(f"{lab}.zip")

    export(71, 1, "ann", "bob")
    export(72, 2, "bob", "cy")
    assert teacher.marks() == {"ann": ["100", ""], "bob": ["100", "100"], "cy": ["", "100"]}


def test_a_class_list_finds_folders_by_name_id_login_or_group(teacher):
    text = (
        "Name,ID,Email,Group\nAnn Lee,7,,\nBob,8,roe@example.org,\nCy,9,,red\nDi,10,,red\nEd,11,,\n"
    )
    put(teacher.folder / "subs", work("lee_ann/") | work("roe/", 1, 60) | work("Red/", 1, 40))
    teacher.grade("subs", "--roster", teacher.write("subs/class.csv", text))
    assert [row[4] for row in teacher.table()] == ["Lab 1", "100", "60", "40", "40", ""]
    put(teacher.folder / "subs", work("stranger/"))
    said = teacher.grade("subs", "--roster", teacher.folder / "subs/class.csv", status=2)
    assert "class.csv has no row for the marks of: stranger" in said


def test_a_student_who_has_left_is_missed_only_for_a_new_mark_in_the_download(teacher):
    def grade(status=0):
        roster = teacher.export("w.csv", worksheet(11, [""], PARTICIPANTS[:1]))
        assert "no row for the marks of: Bob" in teacher.grade(
            "week1.zip", "--roster", roster, status=status
        )

    teacher.download("week1.zip", moodle("Ann Lee_11"), moodle("Bob Roe_12", 1, 60))
    teacher.grade("week1.zip", "--roster", teacher.export("w.csv", worksheet(11)))
    grade()
    teacher.write("rubric.csv", CORRECTED)
    grade(status=2)
    teacher.download("week1.zip", moodle("Ann Lee_11"))
    grade()


def test_two_folders_of_one_student_hold_the_mark(teacher):
    put(teacher.folder / "subs", work("ann/") | work("7/", 1, 60))
    teacher.grade("subs", "--roster", teacher.write("class.csv", "Name,ID\nAnn,7"), status=2)
    assert "is held: both" in teacher.section("review") and teacher.table()[1][-1] == ""


def test_a_class_list_s_ids_never_stand_in_for_canvas_s(teacher):
    teacher.download("week1.zip", canvas("leeann_LATE_1", 10))
    teacher.grade("week1.zip", "--roster", teacher.write("class.csv", "Name,ID\nAnn Lee,2"))
    assert teacher.table()[1] == ["Ann Lee", "2", "100", "lab1"]
    teacher.grade("week1.zip", "--reset", "roster")
    assert teacher.table()[1:] == [["Ann Lee", "1", "", "100", "100"]]


@pytest.mark.parametrize(
    "text, complaint",
    [
        ("a,b\n1,2", "neither Moodle's grading worksheet"),
        ("Name,ID", "it has no student"),
        ("ID,Student,Section,SIS Login ID\n1,Ann,A,ann", "give it as it was downloaded"),
        ("Name,ID\nAnn,1\nBob,1", "the id 1 is in two rows"),
        ("Name;ID\nAnn;1,23457E+11", "Excel has shortened an id"),
        (worksheet(11).replace('"20,00"', "gut"), "use points, not a scale"),
        ("Name\nЯн\nЯна\n".encode() + b"\xff", "CSV UTF-8"),
    ],
)
def test_an_unclear_roster_is_refused_with_the_cause(tmp_path, text, complaint):
    with pytest.raises(Unusable, match=complaint):
        read_class_list(put(tmp_path, {"r.csv": text}) / "r.csv")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le"])
@pytest.mark.parametrize("delimiter", ["\t", ";"])
def test_commas_in_the_cells_do_not_hide_another_delimiter(tmp_path, delimiter, encoding):
    table = [["Name", "Note"], ["Łoś, Ann", "a, b"], ["Roe, Bob", "c, d"]]
    path = tmp_path / "r.csv"
    path.write_text("\r\n".join(map(delimiter.join, table)), encoding)
    assert tables.read_cells(path) == table
    rows = [list(row.values()) for _, row in tables.read_table(path, ["name", "note"])]
    assert rows == table[1:]


@pytest.mark.parametrize("row", [" , ", "---,---", "```"])
def test_a_row_without_a_letter_or_a_digit_is_no_student(tmp_path, row):
    path = put(tmp_path, {"r.csv": f"Name,ID\nAnn,7\n{row}\n"}) / "r.csv"
    assert [line.student for line in read_class_list(path).lines] == [Student("Ann", "7")]


def test_a_worksheet_of_blind_marking_has_participants_without_names(tmp_path):
    text = (
        "Identifier,Status,Grade,Maximum grade,Grade can be changed,Last modified (submission),"
        "Last modified (grade)\nParticipant 5,Submitted,100.00,100.00,Yes,-,-"
    )
    sheet = read_class_list(put(tmp_path, {"r.csv": text}) / "r.csv")
    assert (sheet.grade, sheet.modified) == (2, 6)
    assert sheet.lines[0].student == Student("Participant", "5")


def test_moodle_s_feedback_has_this_week_s_report_under_this_week_s_id(teacher):
    teacher.download("week1.zip", moodle("Ян Ли_11"))
    teacher.download("week2.zip", moodle("Ян Ли_21", 2, 40))
    teacher.grade("week1.zip")
    teacher.grade("week2.zip")
    [(name, page)] = feedback(teacher).items()
    assert name.split("_", 4) == ["Ян Ли", "21", "assignsubmission", "file", "lab2-report.html"]
    assert b"Lab 2: 40 of 100" in page and b"Lab 1" not in page


def test_canvas_s_feedback_has_the_names_of_the_uploads_and_content_that_suits_them(teacher):
    packed = {"bob_LATE_2_11_a.zip": zipped(work("")), "cy_3_12_a.tgz": tarred(work(""))}
    teacher.download("week1.zip", canvas("ann_1", 10), packed, {"di_4_13_a.rar": "unjudged"})
    teacher.grade("week1.zip", status=2)
    files = feedback(teacher)
    [(name, ann), (_, bob), (_, cy)] = files.items()
    assert name in canvas("ann_1", 10) and list(files)[1:] == list(packed)
    assert ann.startswith(b"# ann: 100 of 100")
    with (
        zipfile.ZipFile(io.BytesIO(bob)) as zip_file,
        tarfile.open(None, "r:gz", io.BytesIO(cy)) as tar_file,
    ):
        assert zip_file.namelist() == tar_file.getnames() == ["report.html"]


def test_canvas_s_feedback_never_has_the_name_of_a_document(teacher):
    documents = {"ann_1_12_writeup.pdf": "%PDF", "bob_2_13_writeup.docx": ""}
    teacher.download("week1.zip", canvas("ann_1", 10), documents)
    assert "feedback.zip leaves out bob_2" in teacher.grade("week1.zip")
    [name] = feedback(teacher)
    assert name in canvas("ann_1", 10)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_canvas_s_export_with_two_columns_of_names_gets_no_byte_order_mark(teacher, encoding):
    text = "LastName,FirstName,ID,Section,Lab 1 (71)\nMüller,Ann,1,A,"
    teacher.download("week1.zip", canvas("ann_1", 10))
    teacher.grade("week1.zip", "--roster", teacher.export("canvas.csv", text.encode(encoding)))
    assert (teacher.out / "gradebook.csv").read_bytes() == f"{text}100\n".encode()


def test_a_class_list_comes_back_without_formulas_and_can_be_given_again(teacher):
    text = "Name,Nickname,Bonus,Present\n=HYPERLINK(A9),@SUM(A1),-2,-\nAnn,,+3,+\n"
    put(teacher.folder / "subs", work("ann/"))
    for _ in range(2):
        teacher.grade("subs", "--roster", teacher.write("class.csv", text))
        assert teacher.table()[1:] == [
            ["'=HYPERLINK(A9)", "'@SUM(A1)", "-2", "-", ""],
            ["Ann", "", "+3", "+", "100"],
        ]
        text = (teacher.out / "gradebook.csv").read_text()
    assert len(teacher.marks()) == 2


def test_an_override_for_one_member_of_a_team_says_so(teacher):
    people = "".join(f"  - :name: {name}\n    :sid: {sid}\n" for sid, name in enumerate("AB", 1))
    metadata = {"submission_metadata.yml": f"submission_7:\n  :submitters:\n{people}"}
    teacher.download("week1.zip", metadata, work("submission_7/"))
    teacher.decide("A,1,,-5")
    said = teacher.grade("week1.zip")
    assert "(A 95, B 100)" in said and "for all, write submission_7" in said
    teacher.decide("submission_7,1,,-5")
    assert "for all" not in teacher.grade("week1.zip")
    assert teacher.marks() == {"A": ["95"], "B": ["95"]}
