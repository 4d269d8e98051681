"""Tell whether the server uses the threads and the queue that the task asks for."""

from pathlib import Path

from labtools.author import sources
from labtools.common.used_code import names_in_use


def names_used_by(folder: Path, script: Path) -> set[str]:
    """Return the full names that a script in a folder uses, such as threading.Thread."""
    files = {path.relative_to(folder).as_posix(): path.read_bytes() for path in sources(folder)}
    return names_in_use(files, script.relative_to(folder).as_posix())


def uses_thread(names: set[str]) -> bool:
    return _has(names, "threading", "Thread")


def uses_multiprocessing_queue(names: set[str]) -> bool:
    """Tell whether a queue comes from the module itself, or from a context or manager of it."""
    if _has(names, "multiprocessing", "Queue"):
        return True
    has_maker = _has(names, "multiprocessing", "get_context", "Manager")
    methods = [name for name in names if "." in name and not name.startswith("queue.")]
    return has_maker and any(name.endswith("Queue") for name in methods)


def _has(names: set[str], module: str, *endings: str) -> bool:
    return any(name.startswith(f"{module}.") and name.endswith(endings) for name in names)
