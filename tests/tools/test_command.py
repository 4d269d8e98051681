"""The `labs` command: its help and errors, and `labs run`."""

import re

import pytest

from labtools.__main__ import COMMANDS, main
from labtools.catalog import PACKAGE, ROOT
from labtools.launcher import cli as launcher


def status(*arguments):
    try:
        return main(list(arguments))
    except SystemExit as end:
        return end.code


@pytest.mark.parametrize("name", COMMANDS)
def test_each_command_is_listed_and_has_help_with_an_example(capsys, name):
    assert status() == 0
    assert f"\n  {name} " in capsys.readouterr().out
    assert status(name, "--help") == 0
    assert "example: labs " in capsys.readouterr().out


def test_the_help_lists_each_command_once_and_begins_with_new_and_check(capsys):
    assert status("--help") == 0
    listed = re.findall(r"(?m)^  (\w+) ", capsys.readouterr().out)
    assert listed[:2] == ["new", "check"]
    assert sorted(listed) == sorted(COMMANDS)


@pytest.mark.parametrize(
    "command, arguments",
    [
        ("ring", "folder -h -n -m --port --watch"),
        ("cluster", "folder -h -n --port --watch"),
        ("watch", "-h -n -m --port"),
        ("author new", "folder -h --example"),
        ("author check", "folder -h --rubric --jobs --seed --deadline --with --task-edition"),
    ],
)
def test_a_help_offers_only_the_arguments_of_its_command(capsys, command, arguments):
    assert status(*command.split(), "--help") == 0
    offered = re.findall(r"(?m)^  ([^\s,]+)", capsys.readouterr().out)
    assert offered == arguments.split()


@pytest.mark.parametrize("line", ["ring lab5 -n 4 --watch", "ring -n 4 lab5 --watch"])
def test_a_folder_may_stand_before_or_among_the_options(line):
    args = launcher.parse_args(line.split())
    assert (args.folder.name, args.n, args.watch) == ("lab5", 4, True)


@pytest.mark.parametrize(
    "line, reason",
    [
        ("chek", "no command 'chek'"),
        ("run 4 rpc", "only client, server"),
        ("new 7 here", "from 1 to 6, 6b or 6c"),
        ("new 1 mine.json", "cannot write"),
        ("author new", "folder"),
        ("author new mine --jobs 2", "unrecognized arguments: --jobs"),
        ("watch lab5", "ring and cluster"),
        ("kit", "name the folder"),
        ("kit .", "already there"),
        ("kit new --rubric mine.json", "not valid JSON"),
        ("rubric mine.json", "already there"),
    ],
)
def test_a_mistake_is_one_line_and_changes_no_file(tmp_path, monkeypatch, capsys, line, reason):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "mine.json").write_text("mine")
    assert status(*line.split()) == 2
    (said,) = capsys.readouterr().err.splitlines()
    assert reason in said
    assert [path.read_text() for path in tmp_path.iterdir()] == ["mine"]


def test_the_tools_import_nothing_from_the_tests():
    pattern = re.compile(r"^\s*(lazy )?(from|import) tests\b", re.M)
    assert not [path for path in PACKAGE.rglob("*.py") if pattern.search(path.read_text())]


def test_the_version_is_the_one_that_the_docs_give_this_tree(capsys):
    assert main(["--version"]) == 0
    number = re.fullmatch(r"labs (\d+\.\d+\.\d+) \(Python 3\..+\)\n", capsys.readouterr().out)[1]
    assert f"| {number} | this tree |" in (ROOT / "docs/upgrading.md").read_text()
