"""Lab 6's watch.py as its pages see it."""

from tests.lab06.cluster import ASSIGNED, command_of


def watch(spawn, folder, port=0, timeouts=ASSIGNED):
    """Start it with the servers' timeouts, by which it tells whether one is cut off."""
    command = command_of("lab06_raft/watch.py", timeouts)
    script = spawn(*command, "--port", port, cwd=folder)
    return script, int(script.expect(r"^Open http://127\.0\.0\.1:(\d+)$")[1])
