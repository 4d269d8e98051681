"""Lab 6, Raft's leader election."""

from labtools.author import Lab, Signs
from labtools.grading.checks.habits import CLIENT_NAMES, SERVER_NAMES
from labtools.grading.checks.lab06.gate import gate
from labtools.grading.checks.lab06.settings import Settings

lab = Lab(
    "6",
    programs={"server": "server.py ID", "client": "client.py"},
    gate=gate,
    exceptions_are_final=True,
    settings=Settings(),
    signs=Signs(
        {"server": SERVER_NAMES, "client": CLIENT_NAMES},
        r"raft|election",
        (r"request_?vote", r"append_?entries|heartbeat"),
    ),
)
