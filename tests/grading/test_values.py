"""The values beside a student's lines. The invariants:

1. Each value is the one that the program had there, and a statement that has raised gets none.
2. Each assignment, condition and `return` that has ended gets its value.
3. Taking a value runs none of the program's code, and changes nothing.
4. A value of any size is short.
"""

import enum
import json
import random
import re
from collections import defaultdict, deque, namedtuple

import pytest

from labtools.datatypes.failures import Excerpt, Failure
from labtools.grading.reports import own_lines
from labtools.slicing.usage import attributes_of
from labtools.slicing.values import LONGEST, Summarizer
from tests.grading.failing import traced

START = """import asyncio, json, types
box, table, notes = types.SimpleNamespace(), {}, []
def note(line, value):
    notes.append([line, value])
    return value
"""


def generated(seed):
    """Return a program whose statements `note` the value that they store, test or return."""
    rng = random.Random(seed)
    is_async = seed % 2
    lines = START.splitlines()

    def add(depth, text):
        lines.append("    " * depth + text.replace("LINE", str(len(lines) + 1)))

    def block(depth, function):
        for _ in range(rng.randint(1, 3)):
            values = ["n + 1", "n % 3", "[n, 'a']", "6 // (n % 4)"]  # The last one may raise.
            if function and depth == 1:
                values.append(f"{'await ' * is_async}f{function - 1}(n + 1)")
            if is_async:
                values.append("await asyncio.sleep(0, n)")
            value = f"note(LINE, {rng.choice(values)})"
            kind = rng.choice(["store", "store", "if", "for", "try"] if depth < 3 else ["store"])
            if kind == "store":
                add(depth, f"{rng.choice(['x', 'box.y', 'table[n]'])} = {value}")
                continue
            heads = {"if": "if note(LINE, n % 2 == 0):", "for": "for n in n + 1, n + 2:"}
            add(depth, heads.get(kind, "try:"))
            block(depth + 1, function)
            if kind == "try":
                add(depth, "except ZeroDivisionError:")
                add(depth + 1, "pass")

    for function in range(2):
        add(0, f"{'async ' * is_async}def f{function}(n):")
        block(1, function)
        add(1, "return note(LINE, n * 2)")
    call = "asyncio.run(f1(start))" if is_async else "f1(start)"
    ending = f"for start in 1, 2:\n try: {call}\n except ZeroDivisionError: pass"
    return "\n".join([*lines, ending, "print(json.dumps(notes))"])


@pytest.mark.slow
@pytest.mark.parametrize("seeds", [range(8), range(8, 200)])
def test_each_statement_that_has_ended_shows_its_own_value(tmp_path, seeds):
    for seed in seeds:
        steps, printed = traced(tmp_path, generated(seed))
        shown = defaultdict(list)
        for step in steps:
            if "note(" in step.statement.text and step.outcome:
                shown[step.statement.numbers[0]].append(re.sub("^(now|returns) ", "", step.outcome))
        noted = defaultdict(list)
        for line, value in json.loads(printed):
            noted[line].append(str(value).replace("True", "yes").replace("False", "no"))
        assert shown == noted, seed


@pytest.mark.slow
def test_a_call_shows_its_arguments_as_they_came(tmp_path):
    program = "class A:\n def f(self, k, *, to):\n  k += 1\n  return k\nA().f(1, to=[A, 'b'])"
    steps, _ = traced(tmp_path, program)
    frame = steps[-1].frame
    assert frame.arguments == "k=1, to=[<type>, 'b']"
    assert [step.outcome for step in frame.steps] == ["now 2", "returns 2"]


@pytest.mark.slow
def test_an_early_round_of_a_long_loop_does_not_pass_for_its_last(tmp_path):
    program = "def f():\n for n in range(999):\n  if n == 998:\n   return n\nf()"
    steps, _ = traced(tmp_path, program)
    *_, round_, condition, result = steps
    assert result.outcome == "returns 998"
    assert (round_.outcome, condition.outcome) in [("", ""), ("now 998", "yes")]


def with_traps(base, calls):
    """Return a subclass that notes each use of the methods with which values are usually read."""

    def trap(name):
        def method(self, *arguments):
            calls.append(name)
            return getattr(base, name)(self, *arguments)

        return method

    names = ["repr", "str", "format", "iter", "len", "getitem", "getattribute", "bool", "contains"]
    members = {f"__{name}__": trap(f"__{name}__") for name in names}
    members |= {name: trap(name) for name in ("items", "keys", "values", "copy")}
    members["size"] = property(lambda self: calls.append("size"))
    return type("Own", (base,), members)


def any_value(rng, calls, depth):
    if not depth:
        role = enum.Enum("Role", "LEADER", type=with_traps(object, calls)).LEADER
        number = with_traps(int, calls)(7)
        unread = (calls.append("next") for _ in "a")
        return rng.choice([1, 10**5000, "é" * 999, b"\0" * 999, 0.1, None, role, number, unread])
    items = [any_value(rng, calls, depth - 1) for _ in range(rng.choice([0, 2, 12]))]
    kind = rng.choice([list, tuple, deque, dict, defaultdict, object, namedtuple("Pair", "a b")])
    own = with_traps(kind, calls) if rng.random() < 0.5 or kind is object else kind
    if kind is object:
        record = own()
        record.items_of_it = items
        return record
    if issubclass(kind, dict):
        mapping = own()
        dict.update(mapping, enumerate(items))
        return mapping
    return own(items, 1) if hasattr(kind, "_fields") else own(items)


@pytest.mark.parametrize("seed", range(30))
def test_a_summary_is_short_and_runs_no_code_of_the_program(seed):
    def own_attributes(value):
        return attributes_of(value) if type(value).__name__ == "Own" else None

    calls = []
    value = any_value(random.Random(seed), calls, depth=seed % 3)
    calls.clear()
    summary = Summarizer(own_attributes).summary
    assert summary(value) == summary(value) and len(summary(value)) <= LONGEST
    assert not calls


def test_a_long_table_keeps_the_id_of_each_row():
    fingers = [(node, "127.0.0.1:5000") for node in (25, 26, 31, 2, 16)]
    summary = Summarizer(lambda value: None).summary(fingers)
    assert re.findall(r"\d+", summary) == ["25", "26", "31", "2", "16"]


@pytest.mark.parametrize(
    "is_tight, width, rows",
    [
        (False, 60, ["    1  total = first + second  # now 'abcdefghijklmnop'"]),
        (False, 46, ["    1  total = first + second", "           # now 'abcdefghijklmnop'"]),
        (True, 48, ["      1  total = first + second  # now 'abcde..."]),
        (True, 40, ["      1  total = first + second"]),
    ],
)
def test_a_value_takes_a_row_of_its_own_only_if_there_is_room(is_tight, width, rows):
    excerpt = Excerpt("a.py", 1, ["total = first + second  # why"], lines=[1])
    excerpt.values[1] = "now 'abcdefghijklmnop'"
    _title, *shown = own_lines.as_text(Failure(code=[excerpt]), False, is_tight, width)
    assert shown == rows
