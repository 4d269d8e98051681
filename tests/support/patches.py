"""Code to run in a script's process before the script; see `patched` in conftest.py."""

# A low limit, as on macOS, where a program has 256 file descriptors at its start.
FEW_DESCRIPTORS = "import resource; resource.setrlimit(resource.RLIMIT_NOFILE, (50, 1000))"

# The name localhost has an IPv6 and an IPv4 address, whatever /etc/hosts says.
LOCALHOST_IS_BOTH = """
import socket
resolve = socket.getaddrinfo
def getaddrinfo(host, *args, **options):
    if host != "localhost":
        return resolve(host, *args, **options)
    return [info for name in ("::1", "127.0.0.1") for info in resolve(name, *args, **options)]
socket.getaddrinfo = getaddrinfo
"""

# As in IDLE, Spyder and Jupyter, stdout is an object of the editor and no io.TextIOWrapper.
EDITOR_S_CONSOLE = """
import io, os, sys
class Console(io.TextIOBase):
    def write(self, text):
        return os.write(1, text.encode())
sys.stdout = Console()
"""
