"""Finding the labs in a submission."""

import re
import shutil

import pytest

from labtools.catalog import DURABILITY, REPLICATION, REQUIRED, ROOT, TASKS, label, plain_folder
from labtools.datatypes.files import work_files
from labtools.grading.loader import gaps, known
from labtools.grading.submissions import LABS, Unusable, describe, find, find_lab
from labtools.grading.submissions.folders import lab_in_name
from tests.grading.samples import lab_files, put
from tests.support.edits import copy_to_edit

LAYOUTS = {
    "as here": dict(enumerate(sorted(ROOT.glob("lab0*")), 1)),
    "plain": {lab: plain_folder(lab) for lab in REQUIRED},
}


@pytest.mark.parametrize("layout", LAYOUTS)
def test_every_lab_is_found_with_all_its_programs(layout, tmp_path):
    for lab, folder in LAYOUTS[layout].items():
        target = tmp_path / "any" / f"Week {lab}" / "src"
        target.mkdir(parents=True)
        for path in folder.iterdir():
            if path.suffix in (".py", ".proto", ".conf"):
                (target / path.name).write_bytes(path.read_bytes())
    found = find(tmp_path)
    if layout == "as here":
        assert found.pop(REPLICATION).folder == found.pop(DURABILITY).folder == found[6].folder
    weeks = {lab: hit.folder.parent.name for lab, hit in found.items()}
    assert weeks == {lab: f"Week {lab}" for lab in REQUIRED}
    for lab, hit in found.items():
        assert set(hit.scripts) == set(LABS[lab].roles)


def test_a_lab_is_found_by_its_source_alone(tmp_path):
    for lab in REQUIRED:
        put(tmp_path / "abcdef"[lab - 1], lab_files(lab))
    found = find(tmp_path)
    assert {lab: hit.folder.name for lab, hit in found.items()} == dict(enumerate("abcdef", 1))


def test_a_cyrillic_letter_that_looks_like_c_is_read_as_one(tmp_path):
    copy_to_edit(plain_folder(5), tmp_path / "lab5")
    (tmp_path / "lab5/Client.py").rename(tmp_path / "lab5/\u0421lient.py")
    assert find(tmp_path)[5].scripts["client"] == "\u0421lient.py"


def test_the_one_program_that_is_left_takes_the_one_role_that_is_left(tmp_path):
    lab = copy_to_edit(plain_folder(1), tmp_path / "lab1")
    (lab / "client.py").rename(lab / "upload.py")
    (lab / "constants.py").write_text("SIZE = 1024")
    found = find(tmp_path)[1]
    assert found.scripts["client"] == "upload.py" and "upload.py was taken" in found.notes[0]
    shutil.copy(lab / "upload.py", lab / "attempt.py")
    assert "client" not in find(tmp_path)[1].scripts


def folders(top, mapped=None):
    return {lab: hit.folder.relative_to(top).as_posix() for lab, hit in find(top, mapped).items()}


def starter(lab):
    files = lab_files(lab, f"lab{label(lab)}/")
    return {name: gaps.solved(text, 0) for name, text in files.items()}


@pytest.mark.parametrize(
    "server, client",
    [
        ("server/server.py", "client/client.py"),
        ("Server/main.py", "Client/main.py"),
        ("server.py", "client/client.py"),
        ("lab1_udp_server/server.py", "lab1_udp_client/client.py"),
    ],
)
def test_programs_in_a_folder_each_are_one_lab(tmp_path, server, client):
    files = lab_files(1)
    found = find(put(tmp_path, {server: files["server.py"], client: files["client.py"]}))[1]
    assert (found.folder, found.notes) == (tmp_path, [])
    assert found.scripts == find_lab(tmp_path, 1).scripts == {"server": server, "client": client}


@pytest.mark.parametrize("others, folder", [({}, "."), (lab_files(1, "udp/"), "app")])
def test_a_proto_beside_the_programs_folder_belongs_to_the_only_lab(tmp_path, others, folder):
    files = {}
    for name, text in lab_files(4).items():
        parent = "protos" if ".proto" in name else "app"
        files[f"{parent}/{name}"] = text
    found = find(put(tmp_path, files | others))[4]
    assert found.folder == tmp_path / folder
    assert found.folder / found.scripts["server"] == tmp_path / "app/server.py"


def test_whole_labs_in_folders_named_after_a_program_are_not_mixed(tmp_path):
    put(tmp_path, lab_files(1, "file_server/") | lab_files(2, "prime_client/"))
    assert folders(tmp_path) == {1: "file_server", 2: "prime_client"}


def test_a_client_without_its_server_is_found(tmp_path):
    put(tmp_path, {"lab1/client.py": lab_files(1)["client.py"]})
    assert describe(find(tmp_path)[1], tmp_path).endswith("no program for: server")


def test_untouched_starters_are_found_in_their_own_folders(tmp_path):
    for lab in LABS:
        put(tmp_path, starter(lab))
    assert folders(tmp_path) == {lab: f"lab{label(lab)}" for lab in LABS}
    assert not any(hit.notes for hit in find(tmp_path).values())
    for lab in LABS:
        assert set(find_lab(tmp_path / f"lab{label(lab)}", lab).scripts) == set(LABS[lab].roles)


def test_a_starter_in_a_folder_of_any_name_is_known_by_its_task(tmp_path):
    names = dict(zip(LABS, "abcdefgh", strict=True))
    for lab, name in names.items():
        folder = (put(tmp_path, starter(lab)) / f"lab{label(lab)}").rename(tmp_path / name)
        put(folder, {"TASK.md": (TASKS / f"lab{label(lab)}.md").read_bytes()})
    assert folders(tmp_path) == names


def test_work_beside_an_untouched_starter_is_preferred(tmp_path):
    assert folders(put(tmp_path, starter(1) | lab_files(1, "mine/"))) == {1: "mine"}


def test_a_kit_s_copy_of_the_grader_is_never_the_student_s_work(tmp_path):
    put(tmp_path, lab_files(1, "labtools/grading/lab1/"))
    assert folders(tmp_path) == {}
    with pytest.raises(Unusable, match=r"no program of lab 1 \(server.py, client.py\)"):
        find_lab(tmp_path, 1)


@pytest.mark.parametrize("second", ["lab6b", "week 7", "replication"])
def test_each_half_of_raft_is_found_in_its_folder(tmp_path, second):
    put(tmp_path, lab_files(6, "lab6/") | lab_files(REPLICATION, f"{second}/"))
    assert folders(tmp_path).items() >= {6: "lab6", REPLICATION: second}.items()


@pytest.mark.parametrize("third", ["lab6c", "Lab 6-C", "week 8", "store"])
def test_lab_6c_is_found_beside_the_labs_that_it_builds_on(tmp_path, third):
    names = {6: "lab6", REPLICATION: "lab6b", DURABILITY: third}
    for lab, name in names.items():
        put(tmp_path, lab_files(lab, f"{name}/"))
    assert folders(tmp_path) == folders(tmp_path, {6: "lab6"}) == names


def test_the_map_of_lab_6_serves_for_6b_and_6c(tmp_path):
    put(tmp_path, lab_files(6, "lab6/") | lab_files(DURABILITY, "final/"))
    assert folders(tmp_path, {6: "final"}) == dict.fromkeys([6, REPLICATION, DURABILITY], "final")


def test_the_map_of_lab_6_does_not_serve_for_a_lab_that_its_folder_lacks(tmp_path):
    put(tmp_path, lab_files(6, "final/") | lab_files(REPLICATION, "log/"))
    assert folders(tmp_path, {6: "final"}) == {6: "final", REPLICATION: "log"}


@pytest.mark.parametrize("name", [".", "lab6", "raft", "week7", "lab7", "week 8", "lab08"])
@pytest.mark.parametrize("labs", [[6], [6, REPLICATION], [6, REPLICATION, DURABILITY]])
def test_a_raft_folder_serves_only_for_the_labs_that_it_has(tmp_path, name, labs):
    put(tmp_path, lab_files(labs[-1], f"{name}/") | lab_files(5, "chord/"))
    assert folders(tmp_path) == {5: "chord"} | dict.fromkeys(labs, name)


@pytest.mark.parametrize("lab", [REPLICATION, DURABILITY])
def test_a_folder_that_is_named_for_an_optional_lab_needs_no_word_of_it(tmp_path, lab):
    put(tmp_path, lab_files(6, "mine/src/"))
    assert find_lab(tmp_path / "mine", lab).folder == tmp_path / "mine/src"
    assert folders(tmp_path, {lab: "mine/src"})[lab] == "mine/src"
    (tmp_path / "mine").rename(tmp_path / f"lab{label(lab)}")
    assert lab in folders(tmp_path)


@pytest.mark.parametrize("name", ["lab6", "week7", "replication"])
def test_lab_6b_is_found_with_other_names_for_its_rpcs(tmp_path, name):
    files = lab_files(6, "lab6/") | lab_files(REPLICATION, f"{name}/")
    put(tmp_path, {path: re.sub("(?i)([sg]et)_?val", r"\1", text) for path, text in files.items()})
    assert folders(tmp_path) == {6: "lab6", REPLICATION: name}


@pytest.mark.parametrize("week", [6, 7, 8, 9])
@pytest.mark.parametrize("has_tasks", [True, False])
def test_lab_6_is_found_beside_an_unfinished_6b_of_the_next_week(tmp_path, week, has_tasks):
    names = {6: f"week{week}_raft_election", REPLICATION: f"week{week + 1}_raft_log"}
    for lab, name in names.items():
        milestone = 9 if lab == 6 else 1
        files = {path: gaps.solved(text, milestone) for path, text in lab_files(lab).items()}
        if has_tasks:
            files["TASK.md"] = (TASKS / f"lab{label(lab)}.md").read_bytes()
        put(tmp_path / name, files)
    assert folders(tmp_path) == names


@pytest.mark.parametrize("name", ["week7", "lab08"])
def test_the_numbers_7_and_8_make_no_raft_of_other_programs(tmp_path, name):
    put(tmp_path / name, dict.fromkeys(["server.py", "client.py"], "print('setval')"))
    assert folders(tmp_path) == {}


def test_neither_a_comment_nor_the_given_proto_makes_a_lab_6c(tmp_path):
    files = lab_files(6) | {"raft.proto": lab_files(DURABILITY)["raft.proto"]}
    files["server.py"] += "# Next week: CompareAndSet\n"
    assert DURABILITY not in folders(put(tmp_path, files))


EXTENSION = """
from labtools.author import Lab, Signs, check

signs = Signs({"server": ("server",)}, "snap", ("vote",), extends="6", telling="snapshot")
lab = Lab("snap", programs={"server": "server.py"}, signs=signs)

@check(points=1)
def starts(scene):
    "It starts."
"""


def test_a_teacher_s_extension_without_its_word_is_graded_and_noted(tmp_path):
    known.load(put(tmp_path / "snap", {"checks.py": EXTENSION}))
    top = put(tmp_path / "ann", lab_files(6, "lab6/"))
    assert find(top)["snap"].notes == ["The folder lab6 may have only lab 6"]
    assert find(put(top, {"lab6/more.py": "snapshot = 1"}))["snap"].notes == []


def test_a_second_version_is_noted_and_a_mere_copy_is_not(tmp_path):
    for name in ("a/", "b/", "c/"):
        put(tmp_path, lab_files(1, name))
    put(tmp_path, {"c/more.py": "pass"})
    assert find(tmp_path)[1].notes == ["The folder a was graded; would fit as well: c"]


def test_a_source_in_utf_16_is_found_and_named(tmp_path):
    put(tmp_path, {name: text.encode("utf-16") for name, text in lab_files(1).items()})
    assert "server.py is saved as UTF-16 and cannot be run" in find(tmp_path)[1].notes[1]


@pytest.mark.parametrize("name", ["week10", "week1", "week 3", "week7", "lab12"])
@pytest.mark.parametrize("task", [b"", (TASKS / "lab1.md").read_bytes()], ids=["", "copied task"])
def test_the_source_goes_before_the_name_of_a_folder_with_a_gap_left(tmp_path, name, task):
    second = lab_files(2, f"{name}/") | {f"{name}/TASK.md": task}
    second[f"{name}/server.py"] += "# TODO milestone 3: tidy up\n"
    assert folders(put(tmp_path, lab_files(1, "mine/") | second)) == {1: "mine", 2: name}


def test_a_starter_that_only_its_name_tells_is_the_last_choice(tmp_path):
    put(tmp_path, dict.fromkeys(["lab1/server.py", "lab1/client.py"], "# TODO milestone 2"))
    assert folders(tmp_path) == {1: "lab1"}
    assert folders(put(tmp_path, lab_files(1, "mine/"))) == {1: "mine"}


@pytest.mark.parametrize(
    "name, lab",
    [
        ("week10", 10),
        ("Week 01", 1),
        ("lab1_2024", 1),
        ("lab06b", REPLICATION),
        ("lab3c", 3),
        ("lab6_code", 6),
    ],
)
def test_the_number_in_a_name_is_read_whole(name, lab):
    assert lab_in_name(name) == lab


def test_the_plain_solutions_in_a_full_one_are_no_part_of_it(tmp_path):
    for folder in ROOT.glob("lab0*"):
        copy = copy_to_edit(folder, tmp_path / f"{folder.name} of mine")
        assert not [path for path in work_files(copy) if path.parent.name.startswith("plain")]
    for lab, found in find(tmp_path).items():
        assert (found.folder.parent, found.notes) == (tmp_path, [])
        assert find_lab(plain_folder(lab), lab).folder == plain_folder(lab)


def test_in_a_clone_of_this_project_the_student_s_own_folder_counts(tmp_path):
    for name in "lab01_udp", "tests/lab01", "lab04_grpc":
        copy_to_edit(ROOT / name, tmp_path / name)
    copy_to_edit(plain_folder(1), tmp_path / "mine")
    found = find(tmp_path)
    assert found[1].folder.name == "mine" and "own solution" in found[4].notes[0]


def test_a_student_may_have_a_folder_called_plain(tmp_path):
    assert folders(put(tmp_path, lab_files(1, "lab01_udp/plain/"))) == {1: "lab01_udp/plain"}
