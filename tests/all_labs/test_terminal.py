"""Interactive clients: commands, help, history, and text that could control the terminal."""

from concurrent.futures import ThreadPoolExecutor
from functools import partial

import grpc
import pytest

from labtools.catalog import ROOT
from tests.all_labs.scripts import PROMPT
from tests.support.harness import load
from tests.support.stubs import compile_proto

# "Clear the screen" in both its forms, a new line, and a switch to writing from right to left.
HOSTILE = "a\x1b[2Jb\x9b2J\r\n\u202ec"
HARMLESS = r"a\x1b[2Jb\x9b2J\r\n\u202ec"


def test_help_lists_the_commands_and_shows_the_form_and_an_example_of_one(spawn):
    name = "isprime"
    client = spawn(*PROMPT, "-c", "help", "-c", "?", "-c", f"help {name}")
    assert client.wait() == 0
    *lists, form, example = [line for line in client.lines if name in line]
    assert len(lists) == client.out.count("commands: ") == 2
    assert form.startswith(f"{name} ") and example.startswith(f"example: {name} ")


def test_a_failed_command_on_the_command_line_is_exit_1(spawn):
    client = spawn(*PROMPT, "-c", "help isprime", "-c", "getval a", "-c", "reverse a")
    assert client.wait() == 1


def test_the_history_is_kept_for_the_next_session_and_for_its_owner_alone(spawn, tmp_path):
    options = {"tty": True, "env": {"XDG_STATE_HOME": str(tmp_path)}}
    first = spawn(*PROMPT, **options)
    first.expect("> ")
    first.send("help me")
    first.expect("commands: .*\n> ")
    first.write("\x03")
    assert first.wait() == 0
    second = spawn(*PROMPT, **options)
    second.expect("> ")
    second.write("\x1b[A")  # up
    second.expect("help me")
    (file,) = tmp_path.rglob("*.history")
    assert file.stat().st_mode & 0o777 == 0o600
    assert file.read_text() in ("help me\n", "_HiStOrY_V2_\nhelp\\040me\n")  # GNU, libedit


def test_a_user_without_a_home_has_a_prompt_without_a_history(spawn, patched):
    environment = patched(
        """
import pathlib
def home():
    raise RuntimeError("Could not determine home directory.")
pathlib.Path.home = home
"""
    )
    environment["XDG_STATE_HOME"] = ""
    client = spawn(*PROMPT, tty=True, env=environment)
    client.expect("> ")
    client.send("help")
    client.expect("commands: ")
    client.send("exit")
    assert client.wait() == 0


# --- Text that could control the terminal ---


def test_text_that_only_python_calls_unprintable_stays():
    """Wide and no-break spaces, joiners in Persian and emoji, characters of a newer Unicode."""
    text = "\u4e16\u3000\u754c\xa0\u062e\u200c\u06cc \U0001f469\u200d\U0001f4bb \U000323b0"
    assert load(ROOT / "lab04_grpc/cli").printable(text + "\n") == text + "\\n"


@pytest.fixture
def hostile():
    """Start a gRPC server of a lab's service: hostile(lab, proto, service, method=answer, ...)."""
    servers, pool = [], ThreadPoolExecutor(4)

    def start(lab, proto, service, **answers):
        messages, services = compile_proto(ROOT / lab / proto)
        servicer = getattr(services, f"{service}Servicer")()
        for name, answer in answers.items():
            setattr(servicer, name, partial(answer, messages))
        server = grpc.server(pool)
        getattr(services, f"add_{service}Servicer_to_server")(servicer, server)
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        servers.append(server)
        return port

    yield start
    for server in servers:
        server.stop(None).wait()
    pool.shutdown()


def refuse(messages, request, context):
    context.abort(grpc.StatusCode.INVALID_ARGUMENT, HOSTILE)


def test_no_text_of_lab_4s_server_controls_the_terminal(hostile, spawn):
    port = hostile(
        *("lab04_grpc", "service.proto", "TextTools"),
        isprime=lambda messages, *_: iter([messages.IsPrimeReply(text=HOSTILE)]),
        reverse=lambda messages, *_: messages.ReverseReply(message=HOSTILE),
        split=refuse,
    )
    client = spawn("lab04_grpc/client.py", f"127.0.0.1:{port}")
    client.write("isprime 7\nreverse a\nsplit a\n")
    client.close_stdin()
    assert client.wait() == 0
    assert client.out.isascii() and "\x1b" not in client.out and "\r" not in client.out
    assert client.lines[0] == HARMLESS
    assert client.lines[1] == r'message: "a\033[2Jb\302\2332J\r\n\342\200\256c"'
    assert client.lines[3].startswith(r"INVALID_ARGUMENT: a\x1b[2Jb\x9b2J")
    assert len(client.lines) == 5


def test_no_text_of_lab_6s_server_controls_the_terminal(hostile, spawn):
    port = hostile(
        *("lab06_raft", "raft.proto", "Raft"),
        GetLeader=lambda messages, *_: messages.GetLeaderReply(leader_id=0, address=HOSTILE),
        GetVal=lambda messages, *_: messages.GetValReply(success=True, value=HOSTILE),
        SetVal=refuse,
    )
    client = spawn("lab06_raft/client.py")
    client.write(f"connect 127.0.0.1 {port}\ngetleader\ngetval a\nsetval a b\n")
    client.close_stdin()
    assert client.wait() == 0
    assert client.lines[1:3] == [f"0 {HARMLESS}", HARMLESS]
    assert client.lines[3].startswith(r"a\x1b[2Jb\x9b2J")
    assert client.out.isascii() and len(client.lines) == 5
