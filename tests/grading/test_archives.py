"""The grader and the many forms in which submissions arrive."""

import shutil
import sys
import tarfile
from pathlib import Path

import pytest

from labtools.catalog import plain_folder
from labtools.grading.submissions import Unusable, archives, digest, find, pack, unpack
from labtools.semester.inputs.splitting import collect
from tests.grading.samples import lab_files, put, tarred, zipped
from tests.grading.scripted import python
from tests.support.edits import copy_to_edit


@pytest.mark.parametrize("outer", ["folder", "archive"])
def test_an_archive_in_a_folder_or_in_another_archive_is_unpacked(tmp_path, outer):
    submission = tmp_path / "Ann Lee_12345_assignsubmission_file"
    copy_to_edit(plain_folder(1), tmp_path / "lab1")
    shutil.make_archive(str(submission / "labs"), "zip", tmp_path, "lab1")
    if outer == "archive":
        submission = tmp_path / shutil.make_archive(str(tmp_path / "all"), "gztar", submission)
    unpacked = unpack(submission, tmp_path / "unpacked").folder
    assert find(unpacked)[1].folder == unpacked / "labs.zip-unpacked" / "lab1"


def test_archives_in_an_archive_do_not_exceed_the_limit_together(tmp_path, monkeypatch):
    (tmp_path / "zeros").write_bytes(bytes(60_000))
    for name in ("one", "two"):
        shutil.make_archive(str(tmp_path / "ann" / name), "zip", tmp_path, "zeros")
    unpack(tmp_path / "ann", tmp_path / "first")
    monkeypatch.setattr(archives, "MAX_UNPACKED", 100_000)
    with pytest.raises(Unusable, match="two.zip"):
        unpack(tmp_path / "ann", tmp_path / "second")


def test_a_folder_and_an_archive_of_one_name_are_two_submissions(tmp_path):
    (tmp_path / "ida").mkdir()
    (tmp_path / "ida.zip").touch()
    (tmp_path / "joe.tar.gz").touch()
    assert set(collect(tmp_path, tmp_path / ".scratch").submissions) == {"ida", "ida.zip", "joe"}


@pytest.mark.slow
def test_what_cannot_be_read_is_named_and_not_judged(tmp_path):
    subs = tmp_path / "subs"
    out = tmp_path / "out"
    whole = shutil.make_archive(str(tmp_path / "whole"), "gztar", plain_folder("6c"))
    put(subs, {"gil.tar.gz": Path(whole).read_bytes()[:4000]})
    put(subs, dict.fromkeys(["dora.rar", "mia_server.py", ".hidden"], "Rar!"))
    result = python("labtools", "grade", subs, out, "--labs", "1")
    assert result.returncode == 2
    assert "not graded, no folder or archive: mia_server.py\n" in result.stderr
    assert "dora: Lab 1 is held" in result.stderr and "gil: Lab 1 is held" in result.stderr
    assert (out / "summary.csv").read_text().splitlines()[1:] == [
        "dora,held,held,100,lab1",
        "gil,held,held,100,lab1",
    ]
    assert "dora.rar cannot be unpacked" in (out / "dora" / "report.md").read_text()


def unpack_file(tmp_path, name, content):
    return unpack(put(tmp_path, {name: content}) / name, tmp_path / "deep" / "target").folder


def listing(folder):
    files = [path for path in folder.rglob("*") if path.is_file()]
    return sorted(path.relative_to(folder).as_posix() for path in files)


@pytest.mark.parametrize("name", ["old.rar", "cut.zip"])
def test_a_bad_archive_beside_the_work_is_only_noted(tmp_path, name):
    put(tmp_path / "ann", lab_files(1) | {name: zipped(lab_files(2))[:300]})
    unpacked = unpack(tmp_path / "ann", tmp_path / "target")
    assert list(find(unpacked.folder)) == [1]
    assert [note.split(":")[0] for note in unpacked.notes] == [f"{name} cannot be unpacked"]


@pytest.mark.parametrize("venv", ["venv", "my-env"])
def test_a_venv_in_a_tar_is_left_out(tmp_path, venv):
    files = lab_files(1) | lab_files(2, f"{venv}/lib/site-packages/x/")
    content = tarred(files, [(f"{venv}/bin/python", sys.executable)])
    assert listing(unpack_file(tmp_path, "ann.tar.gz", content)) == ["client.py", "server.py"]


@pytest.mark.linux
def test_a_packed_folder_has_its_work_and_its_empty_folders_but_no_venv(tmp_path):
    folder = put(tmp_path / "ann", lab_files(1, "lab1/") | {"lab1/venv/pyvenv.cfg": ""})
    (folder / "received").mkdir()
    (folder / "python").symlink_to(sys.executable)
    copy = unpack_file(tmp_path, *pack(folder))
    assert listing(copy) == ["lab1/client.py", "lab1/server.py"]
    assert (copy / "received").is_dir()
    assert digest(copy) == digest(folder) != digest(put(folder, {"lab1/client.py": ""}))


def test_a_link_within_a_tar_becomes_a_copy(tmp_path):
    content = tarred({"a.proto": "shared"}, [("server/a.proto", "../a.proto")])
    assert (unpack_file(tmp_path, "ann.tgz", content) / "server/a.proto").read_text() == "shared"


def test_a_tar_that_ends_with_a_zip_is_read_as_a_tar(tmp_path):
    content = tarred(lab_files(1) | {"old.zip": zipped({"x": ""})}, mode="w")
    assert list(find(unpack_file(tmp_path, "ann.tar", content))) == [1]


@pytest.mark.parametrize("packed", [zipped, tarred])
def test_every_name_in_an_archive_stays_in_its_folder(tmp_path, packed):
    content = packed({"../a": "", "..\\b": "", "C:d": "", "lab\\e": "", "NUL": ""})
    assert listing(unpack_file(tmp_path, "ann.zip", content)) == ["C_d", "_NUL", "a", "b", "lab/e"]


@pytest.mark.parametrize(
    "name, encoding",
    [("Иванов lab1", "cp866"), ("Ян", "cp866"), ("Jörg Größe", "cp850"), ("李 Ян", "utf-8")],
)
def test_names_in_a_zip_that_states_no_encoding_are_readable(tmp_path, name, encoding):
    raw = name.encode(encoding)
    content = zipped({"Q" * len(raw): ""}).replace(b"Q" * len(raw), raw)
    assert listing(unpack_file(tmp_path, "ann.zip", content)) == [name]


def test_four_archives_inside_one_another_are_unpacked_and_five_are_refused(tmp_path):
    content = zipped(lab_files(1))
    for _ in range(3):
        content = zipped({"in.zip": content})
    assert list(find(unpack_file(tmp_path, "ann.zip", content))) == [1]
    with pytest.raises(Unusable, match="inside 4 other archives"):
        unpack_file(tmp_path, "bob.zip", zipped({"in.zip": content}))


def test_a_huge_file_is_refused_by_its_header(tmp_path):
    header = tarfile.TarInfo("zeros")
    header.size = 2 << 30
    with pytest.raises(Unusable, match="more than the 1024 MB"):
        unpack_file(tmp_path, "ann.tar", header.tobuf())


def test_too_many_files_are_refused_before_one_is_written(tmp_path, monkeypatch):
    monkeypatch.setattr(archives, "MAX_FILES", 2)
    with pytest.raises(Unusable, match="more than the 2 files"):
        unpack_file(tmp_path, "ann.zip", zipped(dict.fromkeys("abc", "")))
    assert listing(tmp_path) == ["ann.zip"]
