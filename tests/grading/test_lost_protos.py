"""Stubs do not replace their .proto: the lab lacks a file, and its mark is held."""

from pathlib import Path

import pytest

from labtools.grading.engine.grade import Grader
from labtools.grading.engine.options import Options
from labtools.grading.marks import Mark, Override
from labtools.grading.reports import words
from labtools.grading.submissions import DEFAULT_RUBRIC, Found, lost_protos, read_rubric
from tests.grading.samples import lab_files, put
from tests.grading.scripted import ScriptedMachine

SERVER = "import ring_pb2_grpc as rpc\nrpc.add_RingServicer_to_server(ring, server)\n"
STUBS = {"ring_pb2.py": "", "ring_pb2_grpc.py": ""}
PROTO = "service Ring {}"
OLD_STUBS = {"old_pb2.py": "", "old_pb2_grpc.py": ""}
OLD_SERVER = "from old_pb2_grpc import *\nadd_OldServicer_to_server(old, server)\n"

LACKING = {
    "both stubs": STUBS,
    "only the messages": {"ring_pb2.py": ""},
    "only the services": {"ring_pb2_grpc.py": ""},
    "stubs in a package": {
        "gen/ring_pb2_grpc.py": "",
        "server.py": SERVER.replace("import", "from gen import"),
    },
    "served by a module": STUBS | {"server.py": "import serving", "serving.py": SERVER},
    "another lab's .proto": STUBS | {"old.proto": "service Old {}"},
    "one of two": STUBS | {"old.proto": "service Old {}", "server.py": SERVER + OLD_SERVER},
    "an imported .proto": STUBS
    | OLD_STUBS
    | {"old.proto": 'import "ring.proto";\nservice Old {}', "server.py": OLD_SERVER},
}
COMPLETE = {
    "its .proto": STUBS | {"ring.proto": PROTO},
    "a renamed .proto": STUBS | {"protos/ann.proto": PROTO},
    "a mistake in the .proto": STUBS | {"ring.proto": "servce Ring {}"},
    "an earlier lab beside it": OLD_STUBS | {"ring.proto": PROTO, "old.py": OLD_SERVER},
    "an unused import": OLD_STUBS
    | {"ring.proto": PROTO, "server.py": f"import old_pb2_grpc\n{SERVER}"},
    "a package's service": STUBS | {"ann.proto": PROTO, "server.py": SERVER + OLD_SERVER},
}


def lost(folder: Path, files: dict[str, str]) -> list[str]:
    put(folder, {"server.py": SERVER} | files)
    return lost_protos.find(Found(4, folder, {"server": "server.py"}, ""))


@pytest.mark.parametrize("case", LACKING)
def test_the_proto_of_a_service_is_missed(tmp_path: Path, case: str) -> None:
    assert lost(tmp_path, LACKING[case]) == ["ring.proto"]


@pytest.mark.parametrize("case", COMPLETE)
def test_work_with_its_proto_lacks_nothing(tmp_path: Path, case: str) -> None:
    assert lost(tmp_path, COMPLETE[case]) == []


@pytest.mark.parametrize("lab, stem", [(4, "service"), (5, "chord"), (6, "raft")])
def test_no_check_runs_and_the_mark_is_held(tmp_path: Path, lab: int, stem: str) -> None:
    put(tmp_path, lab_files(lab) | {f"{stem}_pb2.py": "", f"{stem}_pb2_grpc.py": ""})
    (tmp_path / f"{stem}.proto").unlink()
    machine = ScriptedMachine()
    [graded] = Grader(machine, Options([lab], read_rubric(DEFAULT_RUBRIC))).grade(tmp_path)
    mark = Mark(graded, Override())
    assert not machine.jobs
    assert not mark.judged
    assert mark.lacking == [f"{stem}.proto"]
    assert words.first_step(graded) == f"put the missing {stem}.proto beside your programs"
