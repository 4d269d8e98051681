"""Labs 4 to 6: a script compiles its .proto in place, and only when it has to."""

import os
import shutil
import subprocess
import sys

import pytest

from labtools.catalog import ROOT
from tests.support.edits import change, copy_to_edit

pytestmark = pytest.mark.slow
STUBS = ["service_pb2.py", "service_pb2.pyi", "service_pb2_grpc.py"]
NO_COMPILER = "import sys; sys.modules['grpc_tools.protoc'] = None"
FIELDS = "import server; print(*server.messages.SplitReply.DESCRIPTOR.fields_by_name)"


@pytest.fixture
def folder(tmp_path):
    """Return a copy of lab 4 without stubs. The compiler could misread its name."""
    generated = shutil.ignore_patterns("*_pb2*")
    return copy_to_edit(ROOT / "lab04_grpc", tmp_path / "Казань: a=b", ignore=generated)


@pytest.fixture(scope="module")
def with_fresh_stubs(tmp_path_factory):
    """Return a copy of lab 4 with fresh stubs."""
    lab = copy_to_edit(ROOT / "lab04_grpc", tmp_path_factory.mktemp("compiled") / "lab04_grpc")
    output(lab, "import server")
    return lab


@pytest.fixture
def compiled_folder(folder, with_fresh_stubs):
    """Return `folder` with fresh stubs. To copy them is much faster than to compile them."""
    for stub in STUBS:
        shutil.copy(with_fresh_stubs / stub, folder)
    return folder


def python(folder, *arguments, before=(), **variables):
    command = [*before, sys.executable, *arguments]
    environment = os.environ | variables
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)


def output(folder, code, **options):
    done = python(folder, "-c", code, **options)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout.strip()


def stubs_in(folder):
    return sorted(path.name for path in folder.glob("*_pb2*"))


def test_six_scripts_that_start_at_once_leave_stubs_for_any_program(spawn, folder):
    servers = [spawn(folder / "server.py", 0) for _ in range(6)]
    assert len({server.port() for server in servers}) == 6
    assert stubs_in(folder) == STUBS
    code = "import service_pb2, service_pb2_grpc; print(service_pb2.SplitReply(number=2))"
    assert output(folder, code) == "number: 2"
    assert "class SplitReply" in (folder / "service_pb2.pyi").read_text()


def test_with_fresh_stubs_a_script_does_not_import_the_compiler(spawn, patched, compiled_folder):
    assert spawn(compiled_folder / "server.py", "--help", env=patched(NO_COMPILER)).wait() == 0


def test_an_edit_counts_whatever_the_times_and_sizes_of_the_files(folder):
    assert output(folder, FIELDS) == "number parts"
    proto = folder / "service.proto"
    stub = folder / STUBS[0]
    times = {path: path.stat().st_mtime for path in (proto, stub)}
    change(proto, "parts =", "words =")
    os.utime(proto, (times[proto], times[proto]))
    output(folder, "import sys; sys.dont_write_bytecode = True; import server")
    os.utime(stub, (times[stub], times[stub]))  # as if all had happened within a second
    assert output(folder, FIELDS) == "number words"


@pytest.mark.parametrize(
    "name", ["grpc_tools.grpc_version.VERSION", "google.protobuf.__version__"], ids=str
)
def test_stubs_are_made_anew_for_another_version(folder, name):
    output(folder, f"import {name.rpartition('.')[0]}; {name} = '1.60.99'; import server")
    assert "1.60.99" in (folder / STUBS[0]).read_text()
    output(folder, "import server")
    assert not any("1.60.99" in (folder / stub).read_text() for stub in STUBS)


@pytest.mark.parametrize("stub", STUBS)
def test_a_stub_that_is_cut_short_or_edited_is_made_anew(compiled_folder, stub):
    whole = (compiled_folder / stub).read_bytes()
    for damaged in (whole[:300], b"", whole.replace(b"import", b"imprt", 1)):
        (compiled_folder / stub).write_bytes(damaged)
        output(compiled_folder, "import server")
        assert (compiled_folder / stub).read_bytes() == whole


def test_stubs_that_another_script_has_written_within_the_same_second_are_found(folder):
    code = """if True:
        import os, subprocess, sys
        from network import proto_stubs  # Python lists the folder, which has no stubs yet.
        before = os.stat(".")
        subprocess.run([sys.executable, "-c", "import server"], check=True)
        os.utime(".", ns=(before.st_atime_ns, before.st_mtime_ns))
    """
    (folder / "__pycache__").mkdir(exist_ok=True)
    assert output(folder, f"{code}\n{FIELDS}", PYTHONPATH=str(folder)) == "number parts"


def test_stubs_from_protoc_itself_do_not_hide_a_later_edit(folder):
    outputs = "--python_out=.", "--grpc_python_out=.", "--pyi_out=."
    assert not python(folder, "-m", "grpc_tools.protoc", "-I.", *outputs, "service.proto").stderr
    assert stubs_in(folder) == STUBS
    change(folder / "service.proto", "parts =", "words =")
    assert output(folder, FIELDS) == "number words"


def test_a_proto_may_import_well_known_types(folder):
    with open(folder / "service.proto", "a") as proto:
        proto.write("""
            import "google/protobuf/empty.proto";
            service Clock { rpc now (google.protobuf.Empty) returns (ReverseReply); }
        """)
    code = "import server; print(*server.messages.DESCRIPTOR.services_by_name)"
    assert output(folder, code) == "TextTools Clock"


@pytest.mark.linux
def test_in_a_read_only_folder_stale_stubs_give_way_to_temporary_ones(
    compiled_folder, tmp_path_factory
):
    change(compiled_folder / "service.proto", "parts =", "words =")
    old = (compiled_folder / STUBS[0]).read_bytes()
    temporary = tmp_path_factory.mktemp("temporary")
    compiled_folder.chmod(0o555)
    before = ["setpriv", "--bounding-set=-dac_override"] if os.geteuid() == 0 else []
    # Servers end by os._exit, which would leave a folder that is to be removed at exit.
    code = f"{FIELDS}; import os, sys; sys.stdout.flush(); os._exit(0)"
    assert output(compiled_folder, code, before=before, TMPDIR=str(temporary)) == "number words"
    assert (compiled_folder / STUBS[0]).read_bytes() == old and stubs_in(compiled_folder) == STUBS
    assert not list(temporary.iterdir())


def test_a_typo_gives_the_message_of_the_compiler_and_keeps_the_stubs(compiled_folder):
    change(compiled_folder / "service.proto", "repeated string", "repeated strnig")
    done = python(compiled_folder, "server.py", "0")
    compiler, ours = done.stderr.splitlines()
    assert compiler.startswith("service.proto:") and '"strnig" is not defined' in compiler
    assert ours.startswith("server.py: cannot compile service.proto")
    assert done.returncode == 1 and stubs_in(compiled_folder) == STUBS


def test_a_missing_proto_is_one_line(folder):
    (folder / "service.proto").unlink()
    done = python(folder, "server.py", "0")
    assert done.returncode == 1 and done.stderr.count("\n") == 1 and "No such file" in done.stderr


@pytest.mark.parametrize(
    "command",
    [
        "lab05_chord/Node.py 127.0.0.1:1 127.0.0.1:0",
        "lab06_raft/server.py 0",
        "lab06_raft/client.py",
    ],
)
def test_a_protobuf_that_is_older_than_the_compiler_is_one_line(patched, tmp_path, command):
    for lab in "lab05_chord", "lab06_raft":
        copy_to_edit(ROOT / lab, tmp_path / lab)
    code = "from google.protobuf import runtime_version; runtime_version.MAJOR = 6"
    done = python(tmp_path, *command.split(), **patched(code))
    assert done.returncode and done.stderr.count("\n") == 1
    assert "pip install --upgrade grpcio-tools" in done.stderr


def test_a_grpcio_that_is_older_than_the_compiler_is_one_line(spawn, patched, folder):
    process = spawn(folder / "server.py", 0, env=patched("import grpc; grpc.__version__ = '1.5.1'"))
    assert process.wait() == 1 and process.err.count("\n") == 1 and "grpcio>=" in process.err
