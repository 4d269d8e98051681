"""tests/support/renaming makes the names of variables meaningless, and changes nothing else."""

import ast
import re
import subprocess
import sys
from textwrap import dedent

import pytest

from labtools.catalog import plain_folder
from tests.designs.catalog import Program
from tests.support.edits import copy_to_edit
from tests.support.renaming import rename_variables

PROTO = "message Request { int32 term = 1; int32 candidate_id = 2; }"
STUBS = "from types import SimpleNamespace as Request\n"
# In each program, the names in «» must change, and all other text must stay.
PROGRAMS = {
    "scopes": """
        «LIMIT» = «_total» = 3
        def batch(«first», *«rest», «step»=«LIMIT», **«options»):
            def count():
                return «seen» + 1  # seen
            «seen» = 0
            «seen» = count()
            return [«last» := «it» + «step» for «it» in «rest»], «last», «seen», "seen"
        def shadow(«max», «batch»):
            return «max» + «batch»
        print(batch(1, 2, «step»=4, other=5), shadow(1, max(2, 3)), «_total»)
    """,
    "except": """
        try:
            raise OSError("error")
        except (OSError, KeyError) as «error»:
            print(«error».args[0])
    """,
    "f-strings and wide characters": """
        «größe», «width», «f», «r» = 1, 4, 5, 6
        print("é€😀", «größe», f"größe € {«größe»:{«width»}} {«größe»} {«f»} {«r»!r}")
        print(f"{«width»} width "
              f"{«width»} {{width}}")
    """,
    "a field of a message": """
        import raft_pb2 as pb
        class Node:
            def __init__(self):
                self.«term» = 1
                self.«role» = "follower"
        def is_new(«node», «request»):
            return «node».«role», «request».candidate_id, «request».term > «node».«term»
        «nodes» = {0: Node()}
        «log» = [pb.Request(term=2, candidate_id=0)]
        print(is_new(Node(), «log»[0]), «nodes»[0].«term», «log»[-1].term)
    """,
    "a receiver of both kinds": """
        import raft_pb2 as pb
        class Node:
            term = «vote» = 1
        def term_of(«thing»):
            return «thing».term
        print(term_of(Node()), term_of(pb.Request(term=2)), Node().«vote»)
    """,
    "an own object in place of a reply": """
        import raft_pb2 as pb
        class Refusal:
            term = 0
        def ask(«method»):
            return «method»() if «method» else Refusal()
        print(ask(None).term, ask(lambda: pb.Request(term=2)).term)
    """,
    "a receiver without evidence": """
        class Node:
            term = 1
        print(max([Node()]).term)
    """,
    "attributes of libraries": """
        import argparse
        class Store:
            def __init__(self, «number»):
                self.«number» = «number»
        «reader» = argparse.ArgumentParser()
        «reader».add_argument("--number", default=3)
        «reader».add_argument("--verbose")
        «options» = «reader».parse_args([])
        print(Store(«options».number).«number», «options».verbose)
    """,
    "records": """
        import collections, dataclasses, typing
        Sent = collections.namedtuple("Sent", "«peer» «epoch»")
        class Read(typing.NamedTuple):
            «until»: int
        @dataclasses.dataclass
        class Progress:
            «next»: int
        print(Sent(1, «epoch»=2).«peer», Read(«until»=4).«until», Progress(«next»=5).«next»)
    """,
    "names in strings": """
        class Node:
            vote = «log» = 1
        print(getattr(Node(), "vote"), {"log": Node.«log»})
    """,
    "a keyword for a function in a variable": """
        import functools
        print = functools.partial(print, flush=True)
        def send(«peer», delay):
            return «peer», delay
        def call(«function»):
            return «function»(1, delay=4)
        print(send(«peer»=1, delay=2), call(send))
    """,
    "several files": """
        import state
        from state import «LEADER», «LIMIT», say
        state.«term» += «LIMIT»
        say(«LEADER», «number»=state.«term»)
        # state.py
        «LEADER», «LIMIT», «term» = "leader", 2, 0
        def say(«word», «number»):
            print(«word», «number», «term»)
    """,
}


def files_of(program):
    return dict(zip(["server.py", "state.py"], dedent(program).split("# state.py"), strict=False))


def write(folder, program):
    folder.mkdir(exist_ok=True)
    (folder / "raft.proto").write_text(PROTO)
    (folder / "raft_pb2.py").write_text(STUBS)
    for name, text in files_of(program).items():
        (folder / name).write_bytes(re.sub("[«»]", "", text).encode())


def output_of(folder):
    command = [sys.executable, "-BS", "-X", "utf8", "server.py"]
    return subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, check=True).stdout


def attributes_of_self(folder):
    files = [path for path in folder.glob("*.py") if path.name != "client.py"]
    return {name for path in files for name in re.findall(r"self\.(\w+)", path.read_text("utf-8"))}


@pytest.mark.parametrize("program", PROGRAMS.values(), ids=PROGRAMS)
def test_just_the_marked_names_change_and_the_output_stays(tmp_path, program):
    write(tmp_path, program)
    output = output_of(tmp_path)
    new_names = rename_variables(tmp_path)
    for name, text in files_of(program).items():
        expected = re.sub(r"«(\w+)»", lambda old: new_names.get(old[1], old[0]), text)
        assert (tmp_path / name).read_text("utf-8") == expected
    assert output_of(tmp_path) == output
    assert (tmp_path / "raft_pb2.py").read_text() == STUBS


def test_new_names_keep_length_case_and_leading_underscores_and_are_no_words(tmp_path):
    write(tmp_path, "_last_term = MAX_SIZE = i = votedFor = __all__ = _ = []")
    new_names = rename_variables(tmp_path)
    assert new_names.keys() == {"_last_term", "MAX_SIZE", "i", "votedFor"}
    assert all(len(old) == len(new) for old, new in new_names.items())
    assert re.fullmatch("_[a-z]+", new_names["_last_term"]) and new_names["MAX_SIZE"].isupper()
    assert not re.search("(?i)[aeiouy]", "".join(new_names.values()))


def test_a_name_gets_the_same_new_name_in_an_edited_program(tmp_path):
    write(tmp_path / "right", "term = 0")
    write(tmp_path / "edited", "extra = term = 0")
    new_name = rename_variables(tmp_path / "right")["term"]
    assert rename_variables(tmp_path / "edited")["term"] == new_name


def test_single_letters_stay_rather_than_clash(tmp_path):
    letters = "abcdeghijklmnopqrstuvwxyz"
    write(tmp_path, " = ".join(letters) + " = 0")
    assert list(rename_variables(tmp_path).values()) == ["f"]
    targets = ast.parse((tmp_path / "server.py").read_text()).body[0].targets
    assert len({target.id for target in targets}) == len(letters)


def test_line_ends_stay(tmp_path):
    text = "term = 1\r\n\f\r\nprint(term)\r\n"
    (tmp_path / "server.py").write_bytes(text.encode())
    new_name = rename_variables(tmp_path)["term"]
    assert (tmp_path / "server.py").read_bytes().decode() == text.replace("term", new_name)


def test_a_program_with_a_package_is_refused(tmp_path):
    write(tmp_path, "from core.node import term")
    write(tmp_path / "core", "term = 1")
    with pytest.raises(ValueError, match="flat folder"):
        rename_variables(tmp_path)


@pytest.mark.parametrize(
    "line",
    [
        "global term",
        "match 1:\n    case term: pass",
        "print(vars())",
        "print(int.__dict__)",
        "from state import *",
        "from state import term as other",
    ],
)
def test_a_program_that_could_break_is_refused_and_stays(tmp_path, line):
    write(tmp_path, f"{line}\nvote = 1\n# state.py\nterm = 1")
    with pytest.raises(ValueError, match="cannot be renamed"):
        rename_variables(tmp_path)
    assert "vote = 1" in (tmp_path / "server.py").read_text()


def test_a_plain_solution_loses_the_names_of_its_state(tmp_path):
    folder = copy_to_edit(plain_folder("6b"), tmp_path / "lab")
    rename_variables(folder)
    state = {"current_term", "voted_for", "state", "log", "commit_index", "leader_id"}
    assert state <= attributes_of_self(plain_folder("6b")) - attributes_of_self(folder)


def test_a_design_loses_a_name_that_its_messages_keep(tmp_path):
    folder = Program("actor6c").plant(tmp_path)
    before = (folder / "server.py").read_text("utf-8")
    rename_variables(folder)
    assert attributes_of_self(folder).isdisjoint({"term", "vote", "role", "log", "commit"})
    text = (folder / "server.py").read_text("utf-8")
    assert text.count(".term") == len(re.findall(r"(request|reply|entry|\])\.term", before))
