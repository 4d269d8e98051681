"""Host names that a test controls: for real scripts, and for code in the test's own process."""

import contextlib
import socket
import sys
import threading
from pathlib import Path

from tests.support.namespaces import Host, with_file


class SilentNameServer(contextlib.AbstractContextManager):
    """Scripts that `interpreter` starts know the published names. Any other takes 150 s to fail."""

    def __init__(self, host: Host, folder: Path):
        files = {
            "hosts": "",
            "nsswitch.conf": "hosts: files dns\n",
            "resolv.conf": "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n",
        }
        mounts = []
        for name, text in files.items():
            (folder / name).write_text(text)
            mounts += with_file(folder / name, f"/etc/{name}")
        self.interpreter = [*host.enter, *mounts, sys.executable]
        self._hosts_file = folder / "hosts"
        self._socket = host.call(lambda: socket.socket(type=socket.SOCK_DGRAM))
        self._socket.bind(("127.0.0.1", 53))
        self._socket.setblocking(False)
        self._askers: set[tuple[str, int]] = set()

    def publish(self, ips: dict[str, str]) -> None:
        """Let exactly these names resolve."""
        text = "".join(f"{ip} {name}\n" for name, ip in ips.items())
        with self._hosts_file.open("r+") as file:  # No script may find the file empty.
            file.write(text.ljust(1000) + "\n")

    def count_look_ups(self) -> int:
        """Return how many have got to the name server so far. Each has a port of its own."""
        with contextlib.suppress(BlockingIOError):
            while True:
                _query, asker = self._socket.recvfrom(512)
                self._askers.add(asker)
        return len(self._askers)

    def __exit__(self, *exception):
        self._socket.close()


class FakeNames(contextlib.AbstractContextManager):
    """Answers socket.getaddrinfo for names that end in ".test". An unknown one hangs at first."""

    def __init__(self, monkeypatch):
        self.ips: dict[str, list[str]] = {}  # by name; without any, a look-up fails at once
        self.asked: list[str] = []
        self._may_answer = threading.Event()
        self._real = socket.getaddrinfo
        monkeypatch.setattr(socket, "getaddrinfo", self._getaddrinfo)

    def _getaddrinfo(self, host, *arguments, **options):
        if not str(host).endswith(".test"):
            return self._real(host, *arguments, **options)
        hangs = host not in self.ips  # It is decided before a test can see that it was asked.
        self.asked.append(host)
        if hangs:
            self._may_answer.wait()
        if not self.ips.get(host):
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return [found for ip in self.ips[host] for found in self._real(ip, *arguments, **options)]

    def answer(self) -> None:
        """End the look-ups that hang, with what `ips` has now."""
        self._may_answer.set()

    def __exit__(self, *exception):
        self.answer()
