"""Lab 1: an upload that replaces a file opens it to no further user."""

import errno
import os
import stat
import struct
from unittest import mock

import pytest

from labtools.catalog import ROOT
from tests.support.harness import load

ACCESS = "system.posix_acl_access"
DEFAULT = "system.posix_acl_default"


def mode_of(path):
    return stat.S_IMODE(path.stat().st_mode)


def upload_to(path):
    folder = load(ROOT / "lab01_udp/files.py").Folder(path.parent, print)
    upload = folder.create(path.name, 3)
    upload.write(b"new")
    return upload


@pytest.fixture
def old(tmp_path):
    (tmp_path / "file").write_text("old")
    return tmp_path / "file"


@pytest.mark.parametrize("mode", [0o600, 0o400, 0o664, 0o755, 0o4755])
def test_a_replaced_file_keeps_its_permissions_and_is_private_until_then(old, mode):
    old.chmod(mode)
    upload = upload_to(old)
    assert [mode_of(file) for file in old.parent.glob(".upload-*")] == [0o600]
    upload.save()
    assert (old.read_text(), mode_of(old)) == ("new", mode & 0o777)


@pytest.mark.parametrize("mode", [0o600, 0o644], ids=oct)
@pytest.mark.parametrize("is_moved", [False, True])
def test_an_upload_stays_private_if_the_older_file_goes_meanwhile(old, mode, is_moved):
    old.chmod(mode)
    upload = upload_to(old)
    if is_moved:
        old.rename(old.with_name("moved"))
    else:
        old.unlink()
    upload.save()
    assert (old.read_text(), mode_of(old)) == ("new", 0o600)


@pytest.mark.parametrize("before, after", [(0o644, 0o600), (0o600, 0o664)], ids=oct)
@pytest.mark.parametrize("is_replaced", [False, True])
def test_permissions_that_change_during_the_upload_count(old, before, after, is_replaced):
    old.chmod(before)
    upload = upload_to(old)
    if is_replaced:
        old.unlink()
        old.touch()
    old.chmod(after)
    upload.save()
    assert mode_of(old) == after


def test_a_new_file_has_the_usual_permissions(old):
    upload_to(old.with_name("new")).save()
    assert mode_of(old.with_name("new")) == mode_of(old)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root may give a file away")
def test_a_replaced_file_keeps_its_owner_and_group(old):
    os.chown(old, 1, 2)
    upload_to(old).save()
    assert (old.stat().st_uid, old.stat().st_gid) == (1, 2)


@pytest.fixture
def in_another_group(monkeypatch):
    """The server is not in the group of the old file, and may not give the new one to it."""
    monkeypatch.setattr(os, "fchown", mock.Mock(side_effect=PermissionError))


@pytest.mark.parametrize(
    "before, after",
    [(0o660, 0o600), (0o644, 0o600), (0o604, 0o600), (0o755, 0o700)],
    ids=oct,
)
def test_in_another_group_only_the_owner_keeps_access(old, in_another_group, before, after):
    old.chmod(before)
    upload_to(old).save()
    assert mode_of(old) == after


def set_access_list(path, kind=ACCESS, *, user_1, group=0, others=0):
    """Give user 1 rights of its own, as setfacl does; return the list as Linux stores it."""
    rows = [(1, 6, -1), (2, user_1, 1), (4, group, -1), (16, user_1 | group, -1), (32, others, -1)]
    stored = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *row) for row in rows)
    try:
        os.setxattr(path, kind, stored)
    except OSError as error:
        pytest.skip(f"this file system has no access lists: {error}")
    return stored


@pytest.mark.linux
def test_a_replaced_file_keeps_its_access_list(old):
    stored = set_access_list(old, user_1=6)
    upload_to(old).save()
    assert os.getxattr(old, ACCESS) == stored


@pytest.mark.linux
def test_a_replaced_file_does_not_inherit_the_access_list_of_its_folder(old):
    old.chmod(0o640)
    set_access_list(old.parent, DEFAULT, user_1=6)
    upload_to(old).save()
    assert (mode_of(old), ACCESS in os.listxattr(old)) == (0o640, False)


@pytest.mark.linux
def test_in_another_group_a_file_with_an_access_list_becomes_private(old, in_another_group):
    set_access_list(old, user_1=0, group=4, others=4)
    upload_to(old).save()
    assert mode_of(old) == 0o600


@pytest.mark.linux
@pytest.mark.parametrize("call", ["getxattr", "setxattr"])
def test_a_file_whose_access_list_cannot_be_copied_becomes_private(old, monkeypatch, call):
    set_access_list(old, user_1=6)
    monkeypatch.setattr(os, call, mock.Mock(side_effect=OSError(errno.EIO, "")))
    upload_to(old).save()
    assert (old.read_text(), mode_of(old)) == ("new", 0o600)


@pytest.mark.linux
def test_permissions_are_kept_on_a_file_system_without_access_lists(old, monkeypatch):
    old.chmod(0o664)
    for call in ("getxattr", "setxattr", "removexattr"):
        monkeypatch.setattr(os, call, mock.Mock(side_effect=OSError(errno.ENOTSUP, "")))
    upload_to(old).save()
    assert mode_of(old) == 0o664
