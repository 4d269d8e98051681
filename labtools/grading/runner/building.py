"""A lab's build: it runs once for a submission, and each check gets the files that it has made."""

import base64
import re
import shutil
import subprocess
import sys
import zlib
from collections.abc import Collection
from pathlib import Path

from labtools.datatypes.files import is_library, lost_links
from labtools.datatypes.jobs import Job
from labtools.grading.loader import languages
from labtools.grading.loader.recipes import Recipe
from labtools.harness.program import Program
from labtools.harness.scene import Scene
from labtools.harness.verdicts import Failed, Unobservable
from labtools.sandbox.plain import MAX_COPY, descendants, kill_all

__all__ = ["BUILD_TIME", "NOT_RUNNABLE", "build", "clean", "install", "lacks"]

BUILD_TIME = 120.0  # s
NOT_RUNNABLE = 126, 127  # the statuses with which a shell says so
_TOOL_TIME = 30.0  # s for a tool to tell its version
_SHOWN = 30  # lines of a compiler's output
_SHELL = ["cmd", "/c"] if sys.platform == "win32" else ["/bin/sh", "-c"]
_ERROR = re.compile(r"\berror\b|^\w*Error\b")
_NO_TOOL = re.compile(r"(?m): ([\w+.-]+): ((command )?not found|No such file or directory)$")


def clean(folder: Path, recipe: Recipe) -> None:
    """Remove from a submission's copy what the build is to make: `make` would keep it."""
    if not recipe.build:
        return
    started = {folder / words[-1] for words in recipe.launchers.values()}
    products = started - {folder / name for name in recipe.files}
    paths = [path for path in folder.rglob("*") if not is_library(path.relative_to(folder))]
    for path in paths:
        if path.is_file() and (path in products or languages.is_compiled(path)):
            path.unlink()


def install(folder: Path, recipe: Recipe, job: Job) -> None:
    """Add what the build has made to a copy, and let the files that commands start be run."""
    for name, (mode, data) in job.findings.built.items():
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(zlib.decompress(base64.b64decode(data)))
        path.chmod(mode)
    for word in recipe.first_words(job.arguments.values()):
        path = (folder / word).resolve()
        if path.is_file() and path.is_relative_to(folder.resolve()):
            path.chmod(0o755)  # An archive or an LMS has lost the mode.


def build(scene: Scene, recipe: Recipe, job: Job) -> None:
    """See that the lab's tools work, run its build, and put what it has made into the findings."""
    if job.jail:
        raise Unobservable(
            "this lab needs more than Python, but the chroot of a plain container has nothing else:"
            " grade it on a machine that allows namespaces"
        )
    for tool in job.tools:
        _try_tool(scene, tool)
    if not recipe.build:
        return
    top = scene.folder.resolve()
    before = _states(top)
    scene.note_step(f"build: {recipe.build}")
    _judge(_shell(scene, recipe.build, BUILD_TIME))
    kill_all(descendants())  # So no process can replace a file by a link while it is read.
    made = [path for path, state in _states(top).items() if state != before.get(path)]
    for role, (word, *_) in recipe.launchers.items():
        is_there = (top / word).is_file() or (top / f"{word}.exe").is_file()
        if word.startswith("./") and role not in job.arguments and not is_there:
            raise Failed(f"a build that makes {word}", f"it has not made {word}", certain=True)
    job.findings.built = _packed(top, made)
    if links := lost_links(top):
        scene.remark(lacks(links))


def lacks(names: list[str]) -> str:
    """Return a remark on the files that programs do not get."""
    more = f" and {len(names) - 3} more" if len(names) > 3 else ""
    return (
        f"The copy that was run lacks {', '.join(names[:3])}{more}:"
        f" it gets no links, and at most {MAX_COPY >> 20} MB."
    )


def _shell(scene: Scene, line: str, seconds: float) -> Program:
    """Run a command to its end, confined like the student's programs."""
    process = scene.sandbox.start_command([*_SHELL, line], scene.folder)
    program = Program(scene, "build", "the build", "build", process)
    program.close_stdin()
    if not program.ends(seconds):  # A busy machine could be the cause, so it costs no points.
        program.stop()
        raise Unobservable(f"`{line}` has not ended within {seconds:g} s")
    return program


def _try_tool(scene: Scene, tool: str) -> None:
    """Raise Unobservable unless programs can run a tool."""
    tried = _shell(scene, f"{tool} --version", _TOOL_TIME)
    status = tried.process.returncode
    path = shutil.which(tool)
    if not path and (status in NOT_RUNNABLE or _SHELL[0] == "cmd"):
        raise Unobservable(f"the lab needs {tool}, which is not installed here, or not in PATH")
    # Some tools know no --version, and fail outside of the sandbox too.
    if path and status and (status in NOT_RUNNABLE or _works_outside(path)):
        raise Unobservable(
            f"the lab needs {tool}, but programs in the sandbox cannot run {path}:"
            f" install it in /usr/local\n{_excerpt(tried.out)}".strip()
        )


def _works_outside(path: str) -> bool:
    done = subprocess.run([path, "--version"], input=b"", capture_output=True, timeout=_TOOL_TIME)
    return done.returncode == 0


def _judge(program: Program) -> None:
    status = program.process.returncode
    if not status:
        return
    said = "\n".join([program.out, *program.out_stream.traceback])
    # A Makefile names tools of its own, and make reports the shell's status as "Error 127".
    is_not_found = status == 127 or "] Error 127" in said
    lacking = _NO_TOOL.search(said)
    if lacking and is_not_found:
        raise Unobservable(
            f"the build needs {lacking[1]}, which programs cannot run here. If it is installed,"
            f" begin the lab's build with `{lacking[1]} --version &&`, so that the sandbox shows it"
        )
    seen = _excerpt(said) or f"it printed nothing, and ended with status {status}"
    raise Failed("a build without errors", seen, certain=True)


def _excerpt(output: str) -> str:
    """Return a compiler's output from its first error on, since that often causes the others."""
    lines = [line[:200] for line in output.splitlines() if line.strip()]
    first_error = next((i for i, line in enumerate(lines) if _ERROR.search(line)), len(lines))
    begin = max(0, min(first_error - 1, len(lines) - _SHOWN))
    shown = lines[begin : begin + _SHOWN]
    if left := len(lines) - len(shown):
        shown.append(f"({left} more lines)")
    return "\n".join(shown)


def _states(top: Path) -> dict[Path, tuple[int, int, int]]:
    """Return the time, size and mode of each file, but skip links that lead out of `top`."""
    states = {}
    for path in top.rglob("*"):
        if path.is_file() and path.resolve().is_relative_to(top):
            stat = path.stat()
            states[path] = (stat.st_mtime_ns, stat.st_size, stat.st_mode)
    return states


def _packed(top: Path, paths: Collection[Path]) -> dict[str, tuple[int, str]]:
    if sum(path.stat().st_size for path in paths) > MAX_COPY:
        seen = f"it has made more than {MAX_COPY >> 20} MB of files"
        raise Failed("a build that keeps within the limits", seen, certain=True)
    packed = {}
    for path in paths:
        name = path.relative_to(top).as_posix()
        mode = 0o755 if path.stat().st_mode & 0o100 else 0o644
        compressed = zlib.compress(path.read_bytes(), 1)
        packed[name] = (mode, base64.b64encode(compressed).decode())
    return packed
