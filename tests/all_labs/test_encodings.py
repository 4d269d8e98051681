"""Commands and a config.conf from another system are read as meant, or refused with the cause."""

import io
import sys

import pytest

from labtools.catalog import ROOT
from tests.support.harness import load

config = load(ROOT / "lab06_raft/network/config.py")
shell = load(ROOT / "lab04_grpc/cli/shell.py")
LINES = ["echo Москва 111", "", "echo Казань 222"]
C_LOCALE = {"LC_ALL": "C"}


class Echo(shell.Shell):
    def do_echo(self, text):
        self.show(text)


@pytest.fixture
def pipe(monkeypatch, capsys):
    """Pipe bytes into a shell; return the lines that it prints."""

    def run(data):
        stdin = io.TextIOWrapper(io.BufferedReader(io.BytesIO(data)), newline="\n")
        monkeypatch.setattr(sys, "stdin", stdin)
        Echo().run_lines(shell._piped_lines())
        return capsys.readouterr().out.splitlines()

    return run


@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_any_line_end_and_a_byte_order_mark_give_the_same_commands(pipe, encoding, end):
    assert pipe(end.join(LINES).encode(encoding)) == ["Москва 111", "Казань 222"]


@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("mark", ["", "\ufeff"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_a_config_is_the_same_in_any_such_form_and_in_utf_16(tmp_path, encoding, mark, end):
    text = mark + end.join(["0 a 1  # Москва", "", "1 b 2"])
    (tmp_path / "config.conf").write_bytes(text.encode(encoding))
    assert config.read_config(tmp_path / "config.conf") == {0: ("a", 1), 1: ("b", 2)}


def test_only_the_line_that_cannot_be_decoded_is_refused(pipe):
    before, refusal, after = pipe("echo a\necho Москва\necho b\n".encode("cp1251"))
    assert (before, after) == ("a", "b")
    assert refusal.startswith("The line is not valid UTF-8 ")


@pytest.mark.parametrize("before", ["", "echo a\n"])  # PowerShell's >> appends UTF-16 to any file.
@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be"])
def test_piped_utf_16_is_named_and_none_of_it_is_carried_out(pipe, capsys, encoding, before):
    with pytest.raises(SystemExit, match="^1$"):
        pipe(before.encode() + "\r\n".join(LINES).encode(encoding))
    out, err = capsys.readouterr()
    assert out == before.removeprefix("echo ")
    assert err.endswith("the input is probably in UTF-16; save it as UTF-8\n")


def test_a_line_over_the_limit_ends_the_input(pipe, capsys, monkeypatch):
    monkeypatch.setattr(shell, "MAX_LINE", 8)
    with pytest.raises(SystemExit, match="^1$"):
        pipe(b"echo abc\r\necho abcd\necho a\n")
    out, err = capsys.readouterr()
    assert out == "abc\n" and "a line has more than 8 characters" in err


def test_a_short_first_line_in_a_pipe_is_answered_before_more_comes(spawn):
    client = spawn("lab04_grpc/client.py", "localhost:1")
    client.send("?")
    client.expect("commands: reverse")


def test_the_special_lines_of_cmd_are_ordinary_ones(pipe):
    printed = pipe(b"EOF\n!ls\necho,a\necho a\n")
    unknown = [f"Unknown command: {word}" for word in ("EOF", "!ls", "echo,a")]
    assert [line.partition(";")[0] for line in printed] == [*unknown, "a"]


@pytest.mark.parametrize("start, reason", [(b"", "Unknown command"), (b"\xff ", "not valid UTF-8")])
def test_a_huge_line_is_refused_in_a_short_one(pipe, start, reason):
    refusal, after = pipe(start + b"x" * 1_000_000 + b"\necho a\n")
    assert reason in refusal and len(refusal) < 500
    assert after == "a"


def test_a_huge_answer_is_printed_whole(pipe):
    assert pipe(b"echo " + b"x" * 10_000) == ["x" * 10_000]


def test_in_the_c_locale_utf_8_is_read_and_other_bytes_are_not_sent(spawn):
    server = spawn("lab04_grpc/server.py", 0, "--verbose")
    client = "lab04_grpc/client.py", f"127.0.0.1:{server.port()}"
    given = spawn(*client, "-c", "split \udccc\udcee", "-c", "reverse Москва", env=C_LOCALE)
    piped = spawn(*client, env=C_LOCALE)
    piped.write("split \udccc\udcee\nreverse Москва\n")
    piped.close_stdin()
    assert (given.wait(), piped.wait()) == (1, 0)
    assert given.lines == piped.lines
    assert "not valid UTF-8" in given.lines[0] and given.lines[1] == 'message: "авксоМ"'
    server.expect_err("reverse Москва")
    assert "split" not in server.err
