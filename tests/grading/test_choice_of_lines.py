"""Which of the student's lines a failed check shows."""

import re
import sys
from dataclasses import replace

import pytest

from labtools.catalog import ROOT
from labtools.course.starter import starter
from labtools.grading.loader import known
from labtools.grading.runner import source
from labtools.grading.runner.given_lines import given_lines, starter_lines
from labtools.grading.runner.routine import is_routine
from tests.checks.zoo import specimens
from tests.grading.failing import THREADS, planted, traced
from tests.grading.samples import put
from tests.grading.scripted import python


@pytest.mark.parametrize(
    "line, writes",
    [
        ("del self.log[n:]", ["log"]),
        ("state['term'] += 1", ["term"]),
        ("term, local = 1, 2", ["term"]),
        ("node.log.append(\n1)", ["log"]),
        ("session.data += self.log[0]", ["data"]),
        ("local = self.log[0]", []),
    ],
)
def test_state_is_known_in_the_usual_styles(line, writes):
    code = f"def f(self, session):\n global term\n {line}".encode()
    assert source.statements(code, "a.py")[3].writes == set(writes)


FORKING = """import multiprocessing
def work():
    pass
work()
for _ in range(2):
    worker = multiprocessing.get_context("fork").Process(target=work)
    worker.start()
    worker.join()
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="Windows cannot fork")
def test_a_forked_worker_logs_the_lines_that_its_parent_has_run_too(tmp_path):
    steps, _ = traced(tmp_path, FORKING)
    assert [step.statement.text for step in steps].count("pass") == 3


CHATTY = """import logging, types
stubs, rpc = {}, types.SimpleNamespace(NodeStub=lambda address: logging.root)
def log(text):
    logging.debug(text)
def stub_of(address):
    if address not in stubs:
        stubs[address] = rpc.NodeStub(address)
    return stubs[address]
def key_id(key):
    print("hashing", key)
    return len(key) % 2 ^ 5
def save(key):
    log(f"saving {key}")
    stub_of(key_id(key)).getChild(key)
save("a"), save("a")
"""


@pytest.mark.slow
def test_logs_and_cached_stubs_are_routine_and_arithmetic_is_not(tmp_path):
    steps, _ = traced(tmp_path, CHATTY)
    in_functions = (step for step in steps if step.statement.function.name != "<module>")
    telling = {step.statement.text for step in in_functions if not is_routine(step)}
    assert telling == {"return len(key) % 2 ^ 5", "stub_of(key_id(key)).getChild(key)"}


INDIRECT = """import queue, threading
values, writes = {}, queue.Queue()
def logged(handler):
    def wrapper(*arguments):
        reply = handler(*arguments)
        reply.text = reply.text[:9]
        return reply
    return wrapper
def apply():
    for text in iter(writes.get, None):
        if "k" not in values:
            values["k"] = text
        print("got", text)
def tick(beats=0):
    while not time.sleep(0.001):
        beats += 1
for work in apply, tick:
    threading.Thread(target=work).start()
class Store:
    def Put(self, request, context):
        writes.put(request.text)
        return request
    @logged
    def Get(self, request, context):
        return store_pb2.Text(text=values["k"])
"""


@pytest.mark.slow
def test_lines_come_from_decorators_and_other_threads(folders, tmp_path, unhurried):
    put(tmp_path, {"work/server.py": re.sub("(?s)values = .*(?=def main)", INDIRECT, THREADS)})
    code_part = unhurried(*folders, "-x").rpartition("What server")[2]
    ran, _, earlier = code_part.partition("comes")
    assert "reply.text[:9]" in ran and 'if "k" not in values' in earlier
    assert "beats" not in earlier


@pytest.mark.slow
def test_a_wrong_datagram_shows_the_lines_before_it_was_sent(unhurried, tmp_path):
    work = planted(tmp_path, 1, "server.py", "int(seqno0) + 1}", "int(seqno0) + 2}")
    assert "int(seqno0) + 2}" in unhurried(1, work, "--only", "start_is_acked")


@pytest.mark.slow
@pytest.mark.parametrize(
    "lab, name, check, right, wrong",
    [
        (2, "server.py", "other_numbers_are_right", "isqrt(n) + 1", "isqrt(n) - 1"),
        (3, "gcd.py", "gcd_is_answered", "worker_outputs.send_string(f", "print(f"),
        (5, "Registry.py", "finger_tables_are_right", "id + 2**i", "id + 3**i"),
        ("6b", "server.py", "value_is_set_and_read", "[-self.majority]", "[0] * 0"),
        ("6c", "server.py", "retry_gets_the_first", "sequence <= sequence", "sequence < sequence"),
    ],
)
def test_a_fault_far_from_the_reply_is_shown(unhurried, tmp_path, lab, name, check, right, wrong):
    assert wrong in unhurried(lab, planted(tmp_path, lab, name, right, wrong), "--only", check)


@pytest.mark.slow
def test_a_write_that_is_applied_twice_is_marked_at_its_retry(unhurried, tmp_path):
    work = planted(tmp_path, "6c", "server.py", "if entry.client_id:", "if False:")
    out = " ".join(unhurried("6c", work, "--only", "retry_gets_the_first").split())
    write = re.search(r"> \d+\. (client calls SetVal\(.*?\))", out)
    assert out[: write.start()].count(write[1]) == 1 and "the retry was applied again" in out


@pytest.mark.slow
def test_a_stored_duplicate_is_marked_and_shown_in_the_file(unhurried, tmp_path):
    work = planted(tmp_path, 1, "server.py", "int(seqno) == session", "int(seqno) <= session")
    out = " ".join(unhurried(1, work, "--only", "duplicate_data_is").split())
    assert re.search(r"> \d\. client 1 sends `d \| 1 \| <\d+ bytes>` again", out)
    assert "a duplicate was stored" in out and "checks see a corrupt file" in out


@pytest.mark.slow
def test_a_ring_has_prints_and_leads_from_a_read_to_the_faulty_write(unhurried, tmp_path):
    wrong = "self.texts[key] = print('emptied') or ''"
    work = planted(tmp_path, 5, "Node.py", "del self.texts[key]", wrong)
    out = unhurried(5, work, "--only", "removed_key_is_gone")
    assert re.search(r"\| node \d+: emptied", out) and wrong in out.partition("comes from")[2]


@pytest.mark.slow
def test_the_start_and_a_leave_of_a_ring_have_their_prints_and_lines(unhurried, tmp_path):
    work = planted(tmp_path, 5, "Node.py", "texts=self.texts", "texts=print('forgot')")
    out = unhurried(5, work, "--only", "keys_move_from_a_node_that")
    assert re.search(r"1\. start a registry.*\n( +\|.*\n)* +\| node \d+: assigned", out)
    leave = re.search(r"> ?(\d+)\. press Ctrl-C in (node \d+)\n +\| \2: forgot", out)
    assert "texts=print('forgot')" in out.partition(f"ran for step {leave[1]}")[2]


@pytest.mark.slow
def test_a_request_shows_a_wrong_term_before_the_first_entry(folders, tmp_path):
    work = planted(tmp_path, "6b", "server.py", "self.log[request.prev_log_index].term", "77")
    out = python("labtools", "check", "6b", work, "--only", "value_is_set_and_read").stdout
    assert "after 0 of term 77," in " ".join(out.split())


@pytest.mark.slow
@pytest.mark.parametrize(
    "lab, name, check, right, wrong, marked",
    [
        (
            "6b",
            "server.py",
            "true_means_committed",
            "self.committed.wait_for(lambda: self.commit_index >= index, COMMIT_TIMEOUT)",
            "return True",
            r"SetVal\(.*\) returns True",
        ),
        (
            "6b",
            "server.py",
            "value_is_set_and_read",
            "leader_commit = self.commit_index",
            "leader_commit = 0",
            r"it has sent AppendEntries\(.*commit 0\) to server \d",
        ),
        (
            1,
            "client.py",
            "client_sends_file",
            "sent = 1, 0",
            "sent = 2, 0",
            r"send .* -> `d \| 2 .*",
        ),
    ],
    ids=["an earlier answer", "a request of its own", "an earlier datagram"],
)
def test_the_marked_step_and_the_lines_belong_to_what_was_seen(
    unhurried, tmp_path, monkeypatch, lab, name, check, right, wrong, marked
):
    monkeypatch.setenv("LINES", "40")
    out = unhurried(lab, planted(tmp_path, lab, name, right, wrong), "--only", check)
    screen = "\n".join(out.splitlines()[-40:])
    assert re.search(rf"> ?\d+\. {marked}\n( +\|.*\n)* +Expected: .*\n +Seen: ", screen)
    assert wrong in screen and "def GetVal" not in screen


@pytest.mark.slow
@pytest.mark.parametrize(
    "lab, name, check, right, wrong, shown",
    [
        (
            6,
            "server.py",
            "clusters_of_one_and_five_elect",
            "self.count_vote(self.id, True)",
            "self.votes.add(self.id)",
            "self.votes.add(self.id)",
        ),
        ("6b", "server.py", "majority_is_enough", "[-self.majority]", "[0]", "values()])[0]"),
        ("6c", "election.py", "term_is_saved", "self.observe(reply.term)", "pass", "self.ask("),
        (
            "6c",
            "election.py",
            "swaps_only_the_expected_value",
            "len(self.votes) >= self.majority",
            "len(self.votes) > 3",
            "self.count_vote(peer",
        ),
    ],
    ids=["a lone server", "a commit", "the term of a reply", "the first leader"],
)
def test_a_wait_shows_the_server_s_own_work_and_no_handler_of_a_poll(
    unhurried, tmp_path, lab, name, check, right, wrong, shown
):
    out = unhurried(lab, planted(tmp_path, lab, name, right, wrong), "--only", check)
    code_part = out.partition(".py ran")[2].partition("Repeat it")[0]
    assert re.search(r"> ?\d+\. wait ", out)
    assert shown in code_part
    assert "def RequestVote" not in code_part and "def GetVal" not in code_part


@pytest.mark.slow
def test_the_condition_that_has_decided_comes_before_lines_that_set_defaults(
    folders, tmp_path, unhurried, monkeypatch
):
    defaults = "".join(f"        unused_{number} = {number}\n" for number in range(20))
    body = (
        f'        text = "new"\n{defaults}'
        "        if len(values) == 1:\n"
        '            text = "old"\n'
        f'{defaults}        fields = {{"text": text}}\n'
        "        return store_pb2.Text(**fields)\n"
    )
    put(tmp_path, {"work/server.py": re.sub("(?s) +breakpoint.*?(?=def main)", body, THREADS)})
    monkeypatch.setenv("LINES", "40")
    screen = "\n".join(unhurried(*folders, "-x").splitlines()[-40:])
    for line in "if len(values) == 1:", 'text = "old"', "return store_pb2.Text(**fields)":
        assert line in screen


@pytest.mark.slow
def test_a_file_that_is_missing_shows_the_step_that_should_have_saved_it(unhurried, tmp_path):
    work = planted(
        tmp_path,
        1,
        "server.py",
        "Path(name).write_bytes(session.data)",
        "session.lost = True",
    )
    out = unhurried(1, work, "--only", "file_is_saved")
    wrong_step = int(re.search(r"> ?(\d+)\. look for", out)[1])
    assert f"ran for step {wrong_step - 1}:" in out and "session.lost = True" in out


@pytest.mark.slow
@pytest.mark.parametrize(
    "lab, bug, line",
    [
        (2, "squares of primes are prime", "while i * i < n:"),
        (1, "never abandons a session", "if silence > (1.0 if session.done else 300.0):"),
        (5, "the owner of an id is the node after it", "for i in ids if i > k"),
        (6, "a candidate that meets the leader of its term forgets", "self.voted_for = None"),
        (2, "prints the opposite", 'if answer == b"N" else'),
        (4, "ignores the delimiter", "request.text.split()"),
        (3, "the client ends after one line", "in range(1):"),
    ],
    ids=[
        "a condition on received data",
        "a condition that skips a write",
        "the failing call before earlier ones",
        "the data before the call's other effects",
        "a print in an earlier round of a loop",
        "a line that only calls a library",
        "a script without functions",
    ],
)
def test_the_last_screen_has_the_faulty_line(unhurried, tmp_path, monkeypatch, lab, bug, line):
    monkeypatch.setenv("LINES", "40")
    (row,) = (row for row in specimens.read("bugs", [lab]) if row["bug"].startswith(bug))
    work = specimens.plant(row, tmp_path / "work")
    out = unhurried(lab, work, "--only", row["test"], "--seed", 1)
    assert line in "\n".join(out.splitlines()[-40:])


def test_a_line_of_the_starter_is_given_only_in_its_own_function(tmp_path):
    files = starter(5, milestone=3)
    files["Node.py"] += "def mine(self):\n    self.poll()\n"
    put(tmp_path, files)
    given = given_lines(known.get(5), source.Sources(tmp_path))
    assert ("route", "self.poll()") in given and ("mine", "self.poll()") not in given
    assert not any("adler32" in text for function, text in given if text.startswith("return"))


def test_work_that_does_not_come_from_the_starter_has_no_given_lines():
    assert not given_lines(known.get(7), source.Sources(ROOT / "tests/designs/paper6b"))


GAP = "def f():\n    x = 1\n    # Milestone 1: return it.\n    return x\n    # End.\n"
NO_GAP = "def f():\n    x = 1\n    return x\n"


@pytest.mark.parametrize(
    "solution, given",
    [(GAP, {("f", "x=1")}), (NO_GAP, set()), (GAP.replace("# End.", ""), set()), (None, set())],
    ids=["with a gap", "without gaps", "with a wrong mark", "without a solution"],
)
def test_only_a_teacher_s_solution_with_gaps_gives_lines(tmp_path, solution, given):
    put(tmp_path, {"work/server.py": NO_GAP})
    if solution:
        put(tmp_path, {"lab/solution/server.py": solution})
    lab = replace(known.get(1), folder=tmp_path / "lab")
    assert given_lines(lab, source.Sources(tmp_path / "work")) == given


def test_a_solution_s_file_that_given_replaces_is_no_part_of_the_starter(tmp_path):
    secret = "def oracle():\n    return 42\n"
    put(tmp_path, {"solution/server.py": GAP, "solution/oracle.py": secret, "given/oracle.py": ""})
    lines = starter_lines(replace(known.get(1), folder=tmp_path))
    assert {function for function, _ in lines} == {"f"}


@pytest.mark.slow
def test_the_student_s_own_lines_come_before_those_of_the_starter(unhurried, tmp_path):
    wrong = "a < k < b if a < b else k > a or k < b"
    work = planted(tmp_path, 5, "Node.py", "a < k <= b if a < b else k > a or k <= b", wrong)
    node = work / "Node.py"
    node.write_text(node.read_text("utf-8").replace(">>>", "   "), "utf-8")  # They show it too.
    out = unhurried(5, work, "--only", "save_goes_to_the_owner", "--seed", 1)
    brief = out.rpartition("What Node.py ran")[2]
    assert wrong in brief.partition("calls stub()")[0]
