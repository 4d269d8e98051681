"""tests/support/renaming.py makes the names of variables meaningless, and changes nothing else."""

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
            global «_total»
            def count():
                nonlocal «seen»
                «seen» += 1  # seen
            «seen» = «_total» = 0
            count()
            return [«last» := «it» + «step» for «it» in «rest»], «last», «seen», "seen"
        def shadow(«max», «batch»):
            return «max» + «batch»
        print(batch(1, 2, «step»=4, other=5), shadow(1, max(2, 3)), «_total»)
    """,
    "except and match": """
        try:
            raise OSError({"rest": [1, 2]})
        except (OSError, KeyError) as «error»:
            match «error».args[0]:
                case {"rest": [«head», *«tail»] as «both», **«rest»}:
                    print(«head», «tail», «both», «rest»)
    """,
    "f-strings and wide characters": """
        «größe», «width», «f», «r», shown = 1, 4, 5, 6, 7
        print("é€😀", «größe», f"größe € {«größe»:{«width»}} {«größe»} {«f»} {«r»!r} {shown=}")
        print(f"{«width»} width "
              f'''{ {"width": «width»}["width"] }
              {f"{«width»}"} {{width}}''')
    """,
    "a field of a message": """
        import raft_pb2 as pb
        class Node:
            def __init__(self):
                self.«term» = 1
                self.«role» = "follower"
        def is_new(«node», «request»):
            return «node».«role», «request».candidate_id, «request».term > «node».«term»
        def term_of(«annotated»: Node):
            return «annotated».«term»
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
        import argparse, threading
        class Store(threading.Thread):
            def __init__(self, «number»):
                super().__init__()
                self.daemon = True
                self.«number» = «number»
        «reader» = argparse.ArgumentParser()
        «reader».add_argument("--number", default=3)
        «store» = Store(«reader».parse_args([]).number)
        print(«store».«number», threading.Thread.daemon.fget(«store»))
    """,
    "records": """
        import collections, dataclasses, typing
        Sent = collections.namedtuple("Sent", "«peer» «epoch»")
        class Read(typing.NamedTuple):
            «until»: int
        @dataclasses.dataclass
        class Progress:
            «next»: int
        class Slim:
            __slots__ = ("«due»",)
            def __init__(self):
                self.«due» = 1
        print(Sent(1, «epoch»=2)._replace(«peer»=3).«peer», Read(«until»=4).«until», Slim().«due»)
        print(dataclasses.replace(Progress(«next»=5), «next»=6).«next»)
    """,
    "names that are printed": """
        import dataclasses, enum
        class Quiet(enum.Enum):
            «PROBE» = "probe"
        class Role(enum.Enum):
            LEADER = 1
        class Mode(enum.Enum):
            FAST = 1
        @dataclasses.dataclass
        class Progress:
            match: int
        def say(*«words»):
            print(*«words»)
        def become(«role»):
            say(«role».name)
        become(Role.LEADER)
        say(Quiet.«PROBE».value, Mode["FAST"].value, Progress(1))
    """,
    "names in strings": """
        class Node:
            vote = role = «log» = 1
        def send(peer):
            return peer
        print(getattr(Node(), "vote"), "{0.role}".format(Node), {"log": Node.«log»})
        print(send(**{"peer": 1}))
    """,
    "all attributes as a dictionary": """
        class Node:
            def __init__(self, «vote»):
                self.vote = «vote»
        print(vars(Node(1)))
    """,
    "keywords that are passed on": """
        import functools
        from concurrent.futures import ThreadPoolExecutor
        print = functools.partial(print, flush=True)
        def send(«peer», «term», retries, delay):
            return «peer», «term», retries, delay
        def call(«function»):
            return «function»(1, 2, 3, delay=4)
        print(functools.partial(send, «peer»=1, «term»=2)(retries=3, delay=4), call(send))
        print(ThreadPoolExecutor().submit(send, 1, 2, retries=3, delay=4).result())
    """,
    "several files": """
        import state
        from state import «LEADER», «LIMIT» as «MOST», say
        state.«term» += «MOST»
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


def test_line_ends_and_a_byte_order_mark_stay(tmp_path):
    text = "\ufeffterm = 1\r\n\f\r\nprint(term)\r\n"
    (tmp_path / "server.py").write_bytes(text.encode())
    new_name = rename_variables(tmp_path)["term"]
    assert (tmp_path / "server.py").read_bytes().decode() == text.replace("term", new_name)


def test_a_program_with_a_package_is_refused(tmp_path):
    write(tmp_path, "from core.node import term")
    write(tmp_path / "core", "term = 1")
    with pytest.raises(ValueError, match="flat folder"):
        rename_variables(tmp_path)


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
