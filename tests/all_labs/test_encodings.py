"""Commands from a file that was saved elsewhere are read as meant, or refused with the cause."""

import io
import sys

import pytest

from labtools.catalog import ROOT
from tests.support.harness import load

cli = load(ROOT / "lab04_grpc/cli")
shell = load(ROOT / "lab04_grpc/cli/shell.py")
LINES = ["echo Москва 111", "", "echo Казань 222"]
C_LOCALE = {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}


class Echo(shell.Shell):
    def do_echo(self, text):
        self.show(text)
        return True  # would end a plain cmd.Cmd


@pytest.fixture
def pipe(monkeypatch, capsys):
    """Pipe bytes into a shell; return the lines that it prints."""

    def run(data, locale="utf-8"):
        stdin = io.TextIOWrapper(io.BufferedReader(io.BytesIO(data)), locale, newline="\n")
        monkeypatch.setattr(sys, "stdin", stdin)
        Echo(terminal=False).run()
        return capsys.readouterr().out.splitlines()

    return run


@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
def test_any_byte_order_mark_and_line_end_give_the_same_commands(pipe, encoding, end):
    data = ("\ufeff" + end.join(LINES)).encode(encoding)
    assert pipe(data) == ["Москва 111", "Казань 222"]
    assert list(cli.read_lines(io.BytesIO(data))) == LINES


@pytest.mark.parametrize(
    "data, name",
    [
        ("echo a\necho Москва\necho b\n".encode("cp1251"), "UTF-8"),
        ("echo a\necho \ud800\necho b\n".encode("utf-16", "surrogatepass"), "UTF-16"),
    ],
)
def test_only_the_line_that_cannot_be_decoded_is_refused(pipe, data, name):
    before, refusal, after = pipe(data)
    assert (before, after) == ("a", "b")
    assert refusal.startswith(f"The line is not valid {name} ")


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_utf_16_is_read_without_its_mark_too(pipe, encoding):
    data = "\r\n".join(LINES).encode(encoding)
    assert pipe(data) == ["Москва 111", "Казань 222"]
    assert list(cli.read_lines(io.BytesIO(data))) == LINES


def test_utf_16_that_is_appended_to_utf_8_is_named(pipe):
    answer, refusal = pipe(b"echo a\n" + "echo b".encode("utf-16-le"))
    assert answer == "a"
    assert "UTF-16 without a byte order mark" in refusal


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("text", ["", "\n", "?", "?\n", "ab", "ab\n"])
def test_a_file_of_a_few_characters_is_read(text, encoding):
    assert list(cli.read_lines(io.BytesIO(text.encode(encoding)))) == text.splitlines()


def test_a_short_first_line_in_a_pipe_is_answered_before_more_comes(spawn):
    client = spawn("lab04_grpc/client.py", "localhost:1")
    client.send("?")
    client.expect("commands: reverse")


def test_text_in_the_encoding_of_the_locale_is_read(pipe):
    assert pipe("echo Москва".encode("cp1251"), locale="cp1251") == ["Москва"]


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
