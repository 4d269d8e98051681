"""The starters' examples accept every right solution, and reject the tasks' common mistakes."""

import ast
import subprocess
import sys

import pytest

from labtools.catalog import OPTIONAL, REQUIRED, label
from labtools.course.kit import for_students
from labtools.course.starter import starter
from labtools.grading.submissions.rubrics import DEFAULT_RUBRIC, read_rubric
from labtools.semester.similarity.comparable import bare_code
from tests.support.edits import change_once
from tests.support.plain import compiled

LABS = [label(lab) for lab in (*REQUIRED, *OPTIONAL)]
LOG = 'print("a line for my log", context.peer())\n        '
# A lab, a file, and an edit that the task allows.
ALLOWED = {
    "another buf_size": ("1", "server.py", "BUF_SIZE = 1024", "BUF_SIZE = 100"),
    "a log": ("1", "server.py", "    _, seqno, data =", "    print(message)\n    _, seqno, data ="),
    "a second late": ("1", "server.py", "last_heard > limit", "last_heard > limit + 1"),
    "no ack for early data": (
        "1",
        "server.py",
        "    if int(seqno) == session",
        "    if int(seqno) > session.next_seqno:\n        raise ValueError(seqno)\n"
        "    if int(seqno) == session",
    ),
    "smaller pieces": ("1", "client.py", "sent + buf_size - len(header)", "sent + buf_size - 100"),
    "a use of the context": ("4", "server.py", "parts = request", f"{LOG}parts = request"),
    "a node in its own table": ("5", "Registry.py", "finger.id != request.id and ", ""),
    "the paper's open interval": (
        "5",
        "Node.py",
        "if between(finger.id, self.me.id, k)]",
        "if between(finger.id, self.me.id, k) and finger.id != k]",
    ),
    "a poll in a handoff": ("5", "Node.py", "return arc", "self.poll()\n            return arc"),
    "the term of the reply": (
        "6",
        "server.py",
        "if request.term == self.current_term:",
        'if reply.term == self.current_term and self.state != "follower":',
    ),
    "a commit with the next heartbeat": (
        "6b",
        "server.py",
        "+ 1\n            self.commit_what_a_majority_has()",
        "+ 1",
    ),
    "one entry in a request": ("6b", "server.py", "BATCH_SIZE = 100_000", "BATCH_SIZE = 1"),
    "back to the start": (
        "6b",
        "server.py",
        "self.next_index[peer] = request.prev_log_index",
        "self.next_index[peer] = 1",
    ),
    "the index before the term": (
        "6b",
        "server.py",
        "(request.last_log_term, request.last_log_index) < own",
        "(request.last_log_index, request.last_log_term) < own[::-1]",
    ),
}
# A lab, a file, the function whose example must fail, and the mistake.
MISTAKES = [
    ("1", "server.py", "on_data", "session.data += data", "session.data += data.strip()"),
    ("1", "server.py", "on_data", 'message.split(b" | ", 2)', 'message.split(b" | ")[:3]'),
    ("1", "server.py", "on_start", "client not in sessions or", "True or"),
    ("1", "server.py", "remove_silent", "if session.is_finished else", "if False else"),
    ("1", "client.py", "send_file", "sent + buf_size - len(header)", "sent + buf_size"),
    ("1", "client.py", "send_file", "buf_size - len(header)]", 'buf_size - len("d | 10 | ")]'),
    ("1", "client.py", "send", 'ack[:2] == [b"a", b"%d" % (seqno + 1)]', "ack"),
    ("2", "server.py", "is_prime", "math.isqrt(n) + 1", "math.isqrt(n)"),
    ("3", "prime.py", "is_prime", "n > 1 and", "n != 1 and"),
    ("3", "gcd.py", "gcd", "abs(a)", "a"),
    ("4", "server.py", "isprime", "for request in requests:", "for request in list(requests):"),
    ("5", "Node.py", "between", " if a < b else k > a or k <= b", ""),
    ("5", "Node.py", "between", "if a < b else", "if a <= b else"),
    ("5", "Node.py", "poll", "list(reply.finger_table)", "list(reply.finger_table)[::-1]"),
    ("5", "Node.py", "carry_out", "owner = request.key,", "owner = self.id_of(request.key),"),
    ("5", "Node.py", "hand_over", "{key: self.texts.pop(key) for", "{key: self.texts[key] for"),
    ("5", "Registry.py", "successor", "(node.id - k) %", "(node.id - k - 1) %"),
    ("5", "Registry.py", "predecessor", "(k - 1 - node.id)", "(k - node.id)"),
    ("5", "Registry.py", "populate_finger_table", "not self.nodes", "request.id not in self.nodes"),
    ("6", "server.py", "RequestVote", "in (None, request", "in (None, 0, request"),
    ("6", "server.py", "observe", "term > self.current_term", "term >= self.current_term"),
    ("6", "server.py", "count_vote", ' and self.state == "candidate"', ""),
    ("6", "server.py", "start_election", "count_vote(self.id, True)", "votes.add(self.id)"),
    ("6", "server.py", "ask", "if request.term == self.current_term:", "if True:"),
    ("6", "server.py", "ask", "self.observe(reply.term)", "pass"),
    ("6b", "server.py", "lead", "self.match_index = dict.fromkeys(self.peers, 0)", "pass"),
    ("6b", "server.py", "append", " and self.log[index].term == term", ""),
    ("6b", "server.py", "store", "index >= len(self.log) or", "True or"),
    ("6b", "server.py", "store", "previous + len(request.entries)", "len(self.log) - 1"),
    ("6b", "server.py", "appended", "self.match_index[peer], confirmed", "0, len(self.log) - 1"),
    ("6b", "server.py", "appended", "if 0 < request", "if self.match_index[peer] < request"),
    ("6b", "server.py", "commit_what_a_majority_has", "].term == self.current_term", "].term"),
    ("6c", "server.py", "save", "len(self.log), self.log[-1].term", "len(self.log)"),
    ("6c", "server.py", "execute", "if message.HasField(field)", "if getattr(message, field)"),
]


def doctest(path):
    """Run a file's examples as the task says; return what that prints of failures."""
    command = [sys.executable, "-m", "doctest", path.name]
    done = subprocess.run(command, cwd=path.parent, capture_output=True, text=True)
    assert bool(done.returncode) == bool(done.stdout), done.stderr
    return done.stdout


@pytest.mark.slow
@pytest.mark.parametrize("lab", LABS)
def test_a_plain_solution_passes_its_examples_and_leaves_no_file(tmp_path, lab):
    folder = compiled(lab, tmp_path)
    files = set(folder.glob("*.*"))
    with_examples = [path for path in folder.glob("*.py") if ">>>" in path.read_text("utf-8")]
    assert with_examples and not any(map(doctest, with_examples))
    assert set(folder.glob("*.*")) == files


@pytest.mark.slow
@pytest.mark.parametrize("lab, file, old, new", ALLOWED.values(), ids=ALLOWED)
def test_the_examples_accept_what_the_task_allows(tmp_path, lab, file, old, new):
    path = compiled(lab, tmp_path) / file
    change_once(path, old, new)
    assert doctest(path) == ""


@pytest.mark.slow
@pytest.mark.parametrize("lab, file, function, old, new", MISTAKES)
def test_a_mistake_fails_an_example_of_its_function(tmp_path, lab, file, function, old, new):
    path = compiled(lab, tmp_path) / file
    change_once(path, old, new)
    assert f".{function}\nFailed example:" in doctest(path)


@pytest.mark.parametrize("lab", [*REQUIRED, *OPTIONAL], ids=label)
def test_the_task_says_how_to_run_the_examples_which_the_similarity_report_ignores(lab):
    files = starter(lab)
    assert "python3 -m doctest" in files["TASK.md"] and "## Common mistakes" in files["TASK.md"]
    sources = [text for name, text in files.items() if name.endswith(".py")]
    assert any(">>>" in source for source in sources)
    assert not any(">>>" in bare_code(source) for source in sources)


@pytest.mark.parametrize("lab", [*REQUIRED, *OPTIONAL], ids=label)
def test_each_docstring_with_examples_names_its_milestone(lab):
    """`labs check` needs that, and students delete the TODO comments."""
    sources = [text for name, text in starter(lab).items() if name.endswith(".py")]
    nodes = [node for source in sources for node in ast.walk(ast.parse(source))]
    texts = [ast.get_docstring(node) or "" for node in nodes if isinstance(node, ast.FunctionDef)]
    assert [text for text in texts if ">>>" in text and "milestone" not in text] == []


def test_a_kit_has_the_examples_and_the_program_that_runs_them():
    files = for_students([5], [test for test in read_rubric(DEFAULT_RUBRIC) if test.lab == 5])
    assert ">>> " in files["lab5/Node.py"] and "labtools/sandbox/examples.py" in files
