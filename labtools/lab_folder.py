"""What the launcher needs of a student's lab folder: scripts, stubs and the servers' ports."""

import re
import subprocess
import sys
from pathlib import Path


class NotRunnable(Exception):
    """The folder's programs cannot be started; the text says why."""


def script(folder: Path, name: str) -> Path:
    """Return the folder's script of this name, in whatever case it is written."""
    if not folder.is_dir():
        raise NotRunnable(f"there is no folder {folder}")
    alike = [path for path in folder.iterdir() if path.name.lower() == name.lower()]
    if not alike:
        raise NotRunnable(f"{folder} has no {name}")
    return min(alike, key=lambda path: (path.name != name, path)).absolute()


def compile_protos(folder: Path) -> list[str]:
    """Run protoc as the tasks do, where imported stubs are missing or old; return those .protos."""
    sources = b"\n".join(path.read_bytes() for path in folder.glob("*.py") if not _is_stub(path))
    stale = [
        proto.name
        for proto in sorted(folder.glob("*.proto"))
        if _is_imported(proto, sources) and _is_stale(proto)
    ]
    protoc = [sys.executable, "-m", "grpc_tools.protoc", "-I.", "--python_out=."]
    for name in stale:
        if subprocess.run([*protoc, "--grpc_python_out=.", name], cwd=folder).returncode:
            raise NotRunnable(f"protoc cannot compile {folder / name}")
    return stale


def server_ports(config: Path) -> dict[int, int]:
    """Return each server's port by its id, from a config.conf."""
    lines = config.read_text("utf-8-sig", "replace").splitlines()
    rows = [line.split() for line in lines if line.strip() and not line.startswith("#")]
    try:
        ports = {int(number): int(port) for number, _, port in rows}
    except ValueError:
        ports = {}
    if not ports or len(ports) < len(rows) or not all(0 < port < 65536 for port in ports.values()):
        raise NotRunnable(f"{config} must have a line such as `0 127.0.0.1 50000` for each server")
    return ports


def _is_stub(path: Path) -> bool:
    return path.stem.endswith(("_pb2", "_pb2_grpc"))


def _is_imported(proto: Path, sources: bytes) -> bool:
    """Tell whether a script imports the stubs; one that compiles the .proto itself needs none."""
    module = re.escape(f"{proto.stem}_pb2").encode()
    return bool(re.search(rb"(?m)^(import|from) .*\b" + module, sources))


def _is_stale(proto: Path) -> bool:
    stubs = (proto.with_name(f"{proto.stem}{end}.py") for end in ("_pb2", "_pb2_grpc"))
    return any(not stub.exists() or stub.stat().st_mtime < proto.stat().st_mtime for stub in stubs)
