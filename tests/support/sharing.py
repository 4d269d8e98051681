"""Servers that a worker of pytest keeps from one test to the next.

A test takes one from the fixture `shared` of conftest.py, as `shared(start, *arguments)`. Each
worker calls `start(spawn, *arguments)` once for the tests of a folder. If that server ends or
prints a traceback, the test fails and the next one gets a new server. For scripts that only the
tests of one file share, write a fixture on `shared_spawn`.
"""

import contextlib

from labtools.common.processes import spawning


class SharedServers:
    """Starts each kind of server once, and again only after it has failed or has been closed."""

    def __init__(self, labs):
        self._labs = labs
        self._stack = contextlib.ExitStack()
        self._spawn = self._stack.enter_context(spawning(labs))
        self._started = {}

    @property
    def scripts(self):
        return self._spawn.scripts

    def get(self, start, *arguments):
        """Return the result of `start(spawn, *arguments)`, which only the first call runs."""
        key = start, arguments
        if key not in self._started:
            self._started[key] = start(self._spawn, *arguments)
        return self._started[key]

    def check(self):
        """Fail if a server has ended or has printed a traceback; the next test gets new ones."""
        broken = [
            script for script in self.scripts if not script.running or "Traceback" in script.err
        ]
        if broken:
            self.close()
            transcripts = "\n".join(script.transcript() for script in broken)
            raise AssertionError(f"a shared server has ended or failed:\n{transcripts}")

    def close(self):
        """End all servers; `get` then starts them again."""
        self._started.clear()
        self._stack.close()
        self._spawn = self._stack.enter_context(spawning(self._labs))
