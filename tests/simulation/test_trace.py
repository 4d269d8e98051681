"""The trace of a small script: what its lines have read, written and set."""

import pytest

from labtools.slicing.usage import DISK
from tests.simulation.tracing import texts_of, traced, values_of


def test_a_line_gets_no_value_from_before_its_own_write(tmp_path):
    source = """
def inner():
    global term
    term = 2
    return 2
term = 1
term = inner()
"""
    first, outer, *_ = traced(source, tmp_path).steps
    assert (values_of(first), values_of(outer)) == (["1"], [])


@pytest.mark.filterwarnings("ignore::ResourceWarning")
def test_a_trace_keeps_no_file_open(tmp_path):
    source = """
def save():
    file = open("state", "w")
    file.write("saved")
save()
text = open("state").read()
"""
    assert values_of(traced(source, tmp_path).steps[-1]) == ["'saved'"]


@pytest.mark.filterwarnings("ignore::ResourceWarning")
def test_a_trace_keeps_no_file_open_that_is_in_a_dictionary(tmp_path):
    source = """
sessions = {1: {"file": open("state", "w")}}
sessions[1]["file"].write("saved")
del sessions[1]
text = open("state").read()
"""
    assert values_of(traced(source, tmp_path).steps[-1]) == ["'saved'"]


WRITER = """
import collections
class Writer:
    {body}
writer = Writer()
writer.file = open("state", "w")
holder = {holder}
writer.file.write("saved")
writer = None
holder = holder and None
text = open("state").read()
"""


@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.parametrize(
    "body, holder",
    [
        ("__slots__ = ('file',)", "None"),
        ("pass", "[writer]"),
        ("pass", "collections.deque([writer.file])"),
        ("pass", "{'log': [(1, writer)]}"),
        ("pass", "[*range(100), writer.file]"),
    ],
)
def test_a_trace_keeps_no_file_open_that_is_deep_in_a_dropped_object(tmp_path, body, holder):
    source = WRITER.format(body=body, holder=holder)
    assert values_of(traced(source, tmp_path).steps[-1]) == ["'saved'"]


@pytest.mark.parametrize("slots", ["__slots__ = 'vote'", "pass"])
def test_a_write_to_an_inherited_slot_has_its_value(tmp_path, slots):
    source = f"""
class Base:
    __slots__ = ("term",)
class State(Base):
    {slots}
state = State()
state.term = 1 + 2
"""
    assert values_of(traced(source, tmp_path).steps[-1]) == ["3"]


def test_a_new_collection_is_shown_as_it_was_before_its_first_change(tmp_path):
    source = "votes = {0}\nvotes.add(1)\nvotes = {0}\nvotes.add(1)"
    steps = traced(source, tmp_path).steps
    assert [values_of(step) for step in steps] == [["{0}"], ["{0, 1}"]] * 2
    assert not any(step.unchanged for step in steps)


@pytest.mark.parametrize("value", [True, False])
def test_a_condition_whose_block_only_prints_has_its_outcome(tmp_path, value):
    source = f"if {value}:\n    print('granted')\nelse:\n    refused = True\nended = True"
    assert traced(source, tmp_path).steps[0].is_taken is value


def test_a_statement_is_shown_in_one_row_with_nothing_left_out(tmp_path):
    source = 'values = ("[ a ]", )\nmore = [\n    1,  # the first\n    2,\n]'
    assert texts_of(traced(source, tmp_path).steps) == ['values = ("[ a ]", )', "more = [1, 2,]"]


@pytest.mark.parametrize(
    "line, writes",
    [
        ("open('script.py').close()", False),
        ("' a'.strip().replace('a', 'b').strip()", False),
        ("stdout.flush()", False),
        ("stdout.buffer.write(b'text')", False),
        ("memory.write('text')", False),
        ("handler.flush()", False),
        ("file.flush()", True),
        ("open('other', mode='a').close()", True),
        ("pathlib.Path('other').open('wb').close()", True),
        ("os.replace('script.py', 'other')", True),
    ],
)
def test_only_a_change_of_a_file_is_a_write_to_the_disk(tmp_path, line, writes):
    source = f"""
import io, logging, os, pathlib
from sys import stdout
memory = io.StringIO()
handler = logging.StreamHandler()
with open("log", "w") as file:
    {line}
"""
    step = traced(source, tmp_path).steps[-1]
    assert any(access.place.owner == DISK for access in step.usage.writes) == writes


def test_reading_a_statement_runs_none_of_the_program_s_code(tmp_path):
    source = """
calls = []
class Nosy(dict):
    @property
    def size(self):
        return calls.append("size")
    def __getattr__(self, name):
        return calls.append(name)
    def __getitem__(self, key):
        return calls.append(key)
def answer(nosy):
    return False and (nosy.size, nosy.other, nosy[1], [each.size for each in nosy.values()])
answer(Nosy(one=Nosy()))
count = len(calls)
"""
    assert values_of(traced(source, tmp_path).steps[-1]) == ["0"]
