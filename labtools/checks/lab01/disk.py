"""The files that the submission's server saves."""

import contextlib
from pathlib import Path

import psutil

from labtools.author import Program, Scene, wait
from labtools.checks.lab01.peers import SOURCE_DATE, has_caught_up, wrong
from labtools.checks.lab01.protocol import CORRUPT, OWN_NAME, SAVE_TIME, Habits, common_length

_MOST_READ = 2_000_000  # bytes of a wrong file; more than any check sends
_MATCH_LENGTH = 16  # bytes that are not equal by chance


class Target:
    """A file on its way to the submission's server, as the server's disk shows it."""

    def __init__(self, scene: Scene, server: Program, name: str, data: bytes) -> None:
        self._scene = scene
        self._server = server
        self._habits = scene.known(Habits)
        self.name = name
        self.data = data
        self._stem = Path(name).stem
        self._older = _read(self._path())
        self.out_of_order_step = 0  # the first step that has sent data again, or too early

    def saved(self) -> list[str]:
        """Return the names of all files that have the data."""
        paths = self._files() if self.data else self._files_with_the_stem()
        most = len(self.data) + 1
        return [path.name.strip() for path in paths if _read(path, most) == self.data]

    def arrives(self) -> bool:
        """Wait until some file has the data."""
        # A short wait would run out at a breakpoint.
        idle = SAVE_TIME if self._scene.is_attached else self._habits.save_time
        return bool(wait(self.saved, self._server, idle=idle))

    def expect_saved(self, by_name: bool = False) -> None:
        """Without `by_name`, a server that renames every file may rename this one too."""
        self._scene.tried.append(f"look for {self.name}")
        if not self.arrives():
            self.expect_no_damage(is_due=True)
        names = self.saved()
        if not names:
            is_there = _read(self._path()) is not None
            seen = "the file has other bytes" if is_there else "there is no such file"
            raise wrong(self._server, self._expected(), seen, certain=not self._habits.saved_as)
        if by_name or self._habits.saved_as == OWN_NAME:
            is_named = wait(lambda: self.name in self.saved(), timeout=0.3)
        else:
            is_named = " " not in self.name or self._stem in " ".join(names)
        if not is_named:
            renames = self._habits.saved_as != OWN_NAME  # The gate has seen the same.
            raise wrong(self._server, f"the file is called {self.name}", ", ".join(names), renames)

    def expect_no_damage(self, is_due: bool) -> None:
        """Raise Unsafe if the file has bytes that no further writing will put right."""
        path = self._path()
        is_final = is_due and path and self._is_done_with(path)
        found = _read(path)
        if found is None or found in (self._older, self.data):
            return
        same = common_length(self.data, found)
        # A file that is being written is a beginning of the data, perhaps in reserved space.
        if is_final or (self._older is None and same < len(found.rstrip(b"\0"))):
            seen = _describe_damage(len(found), same)
            again = self.data.find(found[same : same + _MATCH_LENGTH], 0, same)
            if self.out_of_order_step and again >= 0 and len(found) > same + _MATCH_LENGTH:
                seen += f"; then those from {again} on come again: a duplicate was stored"
            corrupt = wrong(self._server, self._expected(), seen, harm=CORRUPT)
            corrupt.notes.wrong_step = self.out_of_order_step
            raise corrupt

    def expect_nothing_left(self) -> None:
        self._scene.tried.append(f"look for {self.name}")
        left = self.saved() or [path.name for path in self._files_with_the_stem() if _read(path, 1)]
        if left:
            raise wrong(self._server, "nothing is left of an abandoned file", f"there is {left[0]}")

    def _expected(self) -> str:
        return f"the server has saved {self.name} with the {len(self.data)} bytes sent"

    def _files(self) -> list[Path]:
        paths = self._scene.folder.parent.rglob("*")
        return [path for path in paths if path.is_file() and not path.is_symlink()]

    def _files_with_the_stem(self) -> list[Path]:
        return [path for path in self._files() if self._stem in path.name]

    def _is_done_with(self, path: Path) -> bool:
        # Ask twice: the first new client may make it remove a session, and save after its ack.
        if all(has_caught_up(self._scene, self._server) for _ in range(2)):
            with contextlib.suppress(psutil.Error, OSError):
                processes = self._server.processes()
                opened = [file for process in processes for file in process.open_files()]
                return all(Path(file.path).name != path.name for file in opened)
        return False

    def _path(self) -> Path | None:
        """Return the one file that the server must mean for this transfer and for no other."""
        name = (self._habits.saved_as or OWN_NAME).replace("{}", self._stem)
        candidates = self._files_with_the_stem()
        paths = [path for path in candidates if path.name.strip() in (name, self.name)]
        return paths[0] if len(paths) == 1 else None


def _describe_damage(size: int, right: int) -> str:
    """Describe a file of `size` bytes that begins with `right` correct ones."""
    if not size:
        return "the file is empty"
    if not right:
        return f"the file has {size} bytes, and already the first byte is wrong"
    return f"the file has {size} bytes, of which the first {right} are right"


def _read(path: Path | None, most: int = _MOST_READ) -> bytes | None:
    if path:
        with contextlib.suppress(OSError), path.open("rb") as file:
            return None if path.stat().st_mtime == SOURCE_DATE else file.read(most)
    return None
