"""Lab 4's scripts as processes: what they promise beyond the assignment."""

import threading

import pytest

from labtools.common.ports import free_port
from tests.lab04.scripts import CLIENT, COMMANDS, SERVER
from tests.support.machine import needs_ipv6

# --- The session ---


OUTPUTS = [
    ("reverse", 'message: ""\n\n'),
    ("reverse été 日本", 'message: "本日 été"\n\n'),
    ('reverse "\\', 'message: "\\\\\\""\n\n'),
    ("reverse a\tb", 'message: "b\\ta"\n\n'),
    (
        "reverse \udcff\udcfe",
        "The line is not valid UTF-8 (save the text as UTF-8): reverse \\udcff\\udcfe\n",
    ),
    ("split", 'number: 1\nparts: ""\n\n'),
    ("split  a   b\tc ", 'number: 3\nparts: "a"\nparts: "b"\nparts: "c"\n\n'),
    ("isprime", "isprime <numbers>\nexample: isprime 2 10 5555 14567\n"),
    ("isprime 0 1 -7", "0 is not prime\n1 is not prime\n-7 is not prime\n"),
    ("isprime 9223372036854775783", "9223372036854775783 is prime\n"),
    ("isprime -9223372036854775808", "-9223372036854775808 is not prime\n"),
    ("isprime +9223372036854775807", "9223372036854775807 is not prime\n"),
    ("isprime 7 9223372036854775808", "Not a 64-bit integer: 9223372036854775808\n"),
    ("isprime -9223372036854775809", "Not a 64-bit integer: -9223372036854775809\n"),
    ("isprime 7 abc 9", "Not a 64-bit integer: abc\n"),
    ("isprime 1.0", "Not a 64-bit integer: 1.0\n"),
    ("isprime 1_0", "Not a 64-bit integer: 1_0\n"),
    ("isprime " + "1" * 5000, "Not a 64-bit integer: " + "1" * 178 + "..." + "1" * 200 + "\n"),
    ("", ""),
    ("   ", ""),
    ("help", COMMANDS + "\n"),
    ("reverze abc", f"Unknown command: reverze; {COMMANDS}\n"),
    ("!ls", f"Unknown command: !ls; {COMMANDS}\n"),
]


def test_every_command_prints_exactly_this(shared_server, spawn):
    client = spawn(CLIENT, shared_server.address)
    for command, _ in OUTPUTS:
        client.send(command)
    client.close_stdin()
    assert client.wait() == 0
    assert client.out == "".join(output for _, output in OUTPUTS) + "Shutting down\n"
    assert client.err == ""


def test_an_answer_of_isprime_is_printed_before_the_next_has_come(fake, spawn):
    go_on = threading.Event()

    def answer_slowly(messages, requests, context):
        assert [request.num for request in requests] == [7, 9]  # all in one stream
        yield messages.IsPrimeReply(text="the first")
        go_on.wait(20)
        yield messages.IsPrimeReply(text="the second")

    client = spawn(CLIENT, fake(isprime=answer_slowly))
    client.send("isprime 7 9")
    client.expect("^the first$")
    go_on.set()
    client.expect("^the second$")


def test_the_prompt_is_there_on_a_terminal_with_history_and_completion(shared_server, spawn):
    client = spawn(CLIENT, shared_server.address, tty=True, env={"TERM": "dumb"})
    client.expect("> ")
    client.send("reverse abc")
    client.expect('message: "cba"')
    client.write("\x10\n")  # Ctrl-P: the line before
    client.expect('message: "cba"')
    client.write("isp\t7\n")
    client.expect("7 is prime\n> ")
    client.write("\x04")
    assert client.wait(5) == 0


def test_a_text_over_the_message_limit_is_one_line(shared_server, spawn):
    client = spawn(CLIENT, shared_server.address)
    client.send("reverse " + "x" * (5 << 20))
    client.expect("^Too long: a text and its answer may have 4 MB each$")
    client.send("reverse abc")
    client.expect("cba")


@pytest.mark.parametrize(
    "typed, printed",
    [
        ("reverse abc\r\nisprime\t7\r\n", 'message: "cba"\n\n7 is prime\n'),
        ("reverse a\0b\x1b\n", 'message: "\\033b\\000a"\n\n'),
        (
            f"split {'a ' * 3}{'x' * 1_000_000}",
            "number: 4\n" + 'parts: "a"\n' * 3 + f'parts: "{"x" * 1_000_000}"\n\n',
        ),
        ("\n" * 1000 + "isprime 7", "7 is prime\n"),
    ],
    ids=["CRLF and tabs", "NUL and escape", "1 MB", "empty lines"],
)
def test_input_of_any_kind_from_a_pipe_is_answered(shared_server, spawn, typed, printed):
    client = spawn(CLIENT, shared_server.address, env={"LANG": "C", "TERM": "dumb"})
    client.write(typed)
    client.close_stdin()
    assert client.wait() == 0
    assert (client.out, client.err) == (printed + "Shutting down\n", "")


def test_characters_that_the_output_cannot_encode_are_replaced(shared_server, spawn):
    client = spawn(
        CLIENT, shared_server.address, env={"PYTHONIOENCODING": "ascii", "PYTHONUTF8": "0"}
    )
    client.write("reverse 日本\nreverse abc\n")
    client.close_stdin()
    assert client.wait() == 0
    assert client.err == "" and 'message: "cba"' in client.out


def test_ctrl_c_ends_a_client_that_waits_for_an_answer(server, spawn):
    client = spawn(CLIENT, server.address, tty=True)
    client.expect("> ")
    server.pause()
    client.send("reverse abc")
    client.expect("reverse abc\n")
    client.write("\x03")
    assert client.wait(3.5) == 0  # the call would end by itself after 4 to 5 s
    assert client.lines[-1] == "Shutting down" and "does not answer" not in client.out


@needs_ipv6
def test_ipv6_works_for_both(spawn):
    server = spawn(SERVER, 0, "--host", "::1")
    client = spawn(CLIENT, f"[::1]:{server.port()}")
    client.send("reverse abc")
    client.expect("cba")


def test_a_host_that_does_not_resolve_is_unavailable(spawn):
    nowhere = spawn(CLIENT, "no-such-host.invalid:1")
    nowhere.send("reverse abc")
    nowhere.expect("^The server no-such-host.invalid:1 is unavailable$")


def test_proxies_in_the_environment_are_not_used(shared_server, spawn):
    proxy = f"http://127.0.0.1:{free_port()}"
    client = spawn(CLIENT, shared_server.address, env={"http_proxy": proxy, "https_proxy": proxy})
    client.send("reverse abc")
    client.expect("cba")
