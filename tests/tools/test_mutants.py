"""The random changes of `make mutants`: which files they take, and which tests judge them."""

import re

import pytest

from labtools.catalog import ROOT
from tests.mutants import changes, judges


def test_only_a_full_solution_s_own_files_are_changed(tmp_path, monkeypatch):
    own = {"lab04_grpc/core/rules.py": "e", "lab04_grpc/server.py": "a"}
    texts = own | {"lab04_grpc/network/rpc.py": "b", "lab05_chord/network/rpc.py": "b"}
    texts |= {"lab04_grpc/service_pb2_grpc.py": "c", "lab04_grpc/plain/server.py": "d"}
    for name, text in texts.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.setattr(changes, "ROOT", tmp_path)
    assert changes.own_files(4) == list(own)


def test_every_explained_line_is_there():
    assert changes.stale() == [], "mend tests/mutants/explained.txt"


@pytest.mark.parametrize("lab", judges.JUDGES)
def test_every_test_that_judges_a_lab_is_there(lab):
    for judge in judges.tests_of(lab):
        file, test = re.match(r"([^:]+):*(\w*)", judge).groups()
        assert f"def {test}" in (ROOT / file).read_text(), judge
