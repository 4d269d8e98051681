"""Command lines of every script: an error is one line and exit 2, and --help explains them."""

import argparse
import sys

import pytest

from labtools.catalog import ROOT
from tests.all_labs.scripts import SCRIPTS, SERVERS, parse_args

NO_PORTS = ["x", "-1", "65536", "1.5", "", "٣", "9" * 5000]
# Each with a part of the error message.
NO_ADDRESSES = [
    *((address, "expected host:port") for address in ["localhost", "5555", ":5555", "::1:5555"]),
    *((f"localhost:{port}", "port number") for port in NO_PORTS),
]
NO_HOSTS = ["a b", "*", "x/y", "é", "", "_x", "%", ".x"]
# Lab 1 gets all of these. One of each shows that another script reads an argument in the same way.
NO_PORT, NO_HOST, NO_ADDRESS = "65536", "a b", "::1:5555"
REGISTRY, NODE = "127.0.0.1:5000", "127.0.0.1:5001"
UNREACHABLE = [
    ["0.0.0.0:5001"],
    ["0:5001"],
    ["[::]:5001"],
    ["[0::0]:5001"],
    ["[::ffff:0.0.0.0]:5001"],
    [NODE, "--announce", "0.0.0.0:5001"],
    ["0.0.0.0:5001", "--announce", "[::]:5001"],
]
NO_ZEROMQ_SERVERS = [
    (["1", "2", "--host", NO_HOST], "expected a host"),
    ([NO_PORT, "2"], "port number"),
    (["1", NO_PORT], "port number"),
]
# Wrong arguments of one script alone, and a part of the error message.
WRONG = {
    "lab01_udp/client.py": [([address, "server.py", "a"], part) for address, part in NO_ADDRESSES],
    "lab01_udp/server.py": [
        *((["--", port], "port number") for port in NO_PORTS),
        *((["0", "--host", host], "expected a host") for host in NO_HOSTS),
    ],
    "lab02_tcp_threads/client.py": [([NO_ADDRESS], "expected host:port")],
    "lab03_zmq/client.py": NO_ZEROMQ_SERVERS,
    "lab03_zmq/prime.py": NO_ZEROMQ_SERVERS,
    "lab03_zmq/gcd.py": NO_ZEROMQ_SERVERS,
    "lab04_grpc/client.py": [([NO_ADDRESS], "expected host:port")],
    "lab05_chord/Registry.py": [
        ([REGISTRY, "0"], "from 1 to 32"),
        ([REGISTRY, "33"], "from 1 to 32"),
        ([REGISTRY, "five"], "from 1 to 32"),
        (["127.0.0.1:65536", "5"], "port number"),
        (["65536", "5"], "port number"),
    ],
    "lab05_chord/Node.py": [
        ([NO_ADDRESS, NODE], "expected host:port"),
        ([REGISTRY, NO_ADDRESS], "expected host:port"),
        ([REGISTRY, "127.0.0.1:0", "--announce", "5001"], "expected"),
        ([REGISTRY, "127.0.0.1:0", "--announce", "a\x1b[31m:5001"], "expected"),
        *(([REGISTRY, *arguments], "--announce ip:port") for arguments in UNREACHABLE),
    ],
    "lab05_chord/Client.py": [([REGISTRY], "unrecognized")],
    "lab05_chord/watch.py": [
        ([NO_ADDRESS], "expected host:port"),
        ([REGISTRY, "--port", NO_PORT], "port number"),
    ],
    "lab06_raft/server.py": [
        (["x"], "expected"),
        (["-1"], "expected"),
        (["0", "1"], "unrecognized"),
        (["0", "--config", "missing"], "No such file"),
    ],
    "lab06_raft/watch.py": [
        (["0"], "unrecognized"),
        (["--port", NO_PORT], "port number"),
        (["--config", "missing"], "No such file"),
    ],
}
CONFIGS = [
    ("0 127.0.0.1\n", ":1: not `id address port`: 0 127.0.0.1"),
    ("# comment\n\n0 127.0.0.1 70000\n", ":3: not `id address port`: 0 127.0.0.1 70000"),
    ("0 127.0.0.1, 5000\n", ":1: not `id address port`: 0 127.0.0.1, 5000"),
    ("x 127.0.0.1 5000\n", ":1: not `id address port`: x 127.0.0.1 5000"),
    ("0 a 1\n1 b 2\n0 c 3\n", ":3: id 0 is there twice"),
    ("0 a 1\n1 ::1 2\n2 [::1] 2\n", ":3: [::1]:2 is there twice"),
    ("1 127.0.0.1 5000\n", " has no server with the id 0"),
    ("", " has no server with the id 0"),
    (b"0 127.0.0.1 5000\n\xff\n", ":2: not valid UTF-8 (save the text as UTF-8)"),
]


@pytest.fixture
def run(tmp_path, monkeypatch, capfd):
    """Let a script parse several command lines; return [status, stdout, stderr] for each."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "server.py").touch()  # a file to send

    def run(script: str, lines: list[list[str]]) -> list[list]:
        ends = []
        for line in lines:
            monkeypatch.setattr(sys, "argv", [str(ROOT / script), *line])
            with pytest.raises(SystemExit) as end:
                parse_args(ROOT / script, line)
            ends.append([end.value.code, *capfd.readouterr()])
        return ends

    return run


@pytest.mark.parametrize("script, arguments", SCRIPTS)
def test_a_wrong_command_line_is_one_line_on_stderr_and_exit_2(run, script, arguments):
    wrong = [(["--nonsense"], ""), (["1"] * 9, ""), (["\udcff", "\udcff"], "")]
    if arguments and not arguments[0].startswith("-"):
        wrong.append((arguments[:-1], "required"))
    if (script, arguments) in SERVERS:
        wrong.append(([NO_PORT, *arguments[1:]], "port number"))
        wrong.append(([*arguments, "--host", NO_HOST], "expected a host"))
    wrong += WRONG.get(script, [])
    ends = run(script, [line for line, _ in wrong])
    for (line, part), (status, out, err) in zip(wrong, ends, strict=True):
        assert (status, out) == (2, ""), line
        assert err.startswith(script.split("/")[1] + ": ") and part in err, line
        assert err.count("\n") == 1 and err[:-1].isprintable(), line


def test_a_bad_configuration_is_one_line_and_exit_2(run, tmp_path):
    lines = []
    for number, (config, _) in enumerate(CONFIGS):
        data = config if isinstance(config, bytes) else config.encode()
        (tmp_path / f"{number}.conf").write_bytes(data)
        lines.append(["0", "--config", f"{number}.conf"])
    assert run("lab06_raft/server.py", lines) == [
        [2, "", f"server.py: {number}.conf{complaint}\n"]
        for number, (_, complaint) in enumerate(CONFIGS)
    ]


@pytest.mark.parametrize("script", [script for script, _ in SCRIPTS])
def test_help_describes_every_argument_and_every_default(script, monkeypatch):
    parsers = []
    monkeypatch.setattr(
        argparse.ArgumentParser, "parse_args", lambda self, argv: parsers.append(self) or sys.exit()
    )
    with pytest.raises(SystemExit):
        parse_args(ROOT / script, [])
    for action in parsers[0]._actions[1:]:  # the first is --help
        assert action.help, action
        assert "(default: " in action.help or action.required, action
    assert "\nexample: python3 " in parsers[0].format_help()


def test_help_is_written_to_stdout_with_the_name_of_the_script(run):
    ((status, out, err),) = run("lab01_udp/client.py", [["--help"]])
    assert (status, err) == (0, "")
    assert "\nexample: python3 client.py " in out
