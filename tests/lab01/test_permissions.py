"""Lab 1: an upload that replaces a file opens it to no further user."""

import os
import stat
from unittest import mock

import pytest

from labtools.catalog import ROOT
from tests.support.harness import load


def mode_of(path):
    return stat.S_IMODE(path.stat().st_mode)


def upload_to(path):
    upload = load(ROOT / "lab01_udp/files.py").Folder(path.parent, print).create(path.name, 3)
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


def test_a_new_file_has_the_usual_permissions(old):
    upload_to(old.with_name("new")).save()
    assert mode_of(old.with_name("new")) == mode_of(old)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root may give a file away")
def test_a_replaced_file_keeps_its_owner_and_group(old):
    os.chown(old, 1, 2)
    upload_to(old).save()
    assert (old.stat().st_uid, old.stat().st_gid) == (1, 2)


def test_the_rights_of_a_group_do_not_pass_to_another_one(old, monkeypatch):
    old.chmod(0o660)
    monkeypatch.setattr(os, "fchown", mock.Mock(side_effect=PermissionError))
    upload_to(old).save()
    assert mode_of(old) == 0o600
