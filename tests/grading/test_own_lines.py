"""A failure leads to the student's own line: by prints, and by a traced run."""

import json
import re
from dataclasses import replace
from textwrap import indent

import pytest

from labtools.catalog import plain_folder
from labtools.grading import reports
from labtools.grading.commands import check_lab
from labtools.grading.common.failures import Excerpt, Failure
from labtools.grading.common.jobs import Outcome
from labtools.grading.common.results import as_json, from_json
from labtools.grading.engine import grade
from labtools.grading.harness.steps import Steps
from labtools.grading.loader import known
from labtools.grading.runner import source
from tests.grading.samples import put
from tests.grading.scripted import ScriptedMachine, python
from tests.support.edits import copy_to_edit

CHECKS = """
from labtools.author import *
from labtools.grading.harness import grpc_server

lab = Lab("store", programs={"server": "server.py PORT"})

@check(points=1)
def overwrites(scene):
    pass

@scenario_of(overwrites)
def twice(scene):
    server = scene.serve_grpc("server")
    if scene.is_attached:
        grpc_server.ANSWER_TIME = 1e-9  # No reply could meet this deadline.
    for text in "old", "new":
        server.call("Put", text)
        if not scene.is_attached:
            server.program.expect(f"got {text}")
    require(server.call("Get").text == "new", "Get returns new", "old", certain=True)
"""
PROTO = """syntax = "proto3";
message Text { string text = 1; }
service Store { rpc Put(Text) returns (Text); rpc Get(Text) returns (Text); }
"""
ASYNCIO = """import asyncio, concurrent.futures, sys, time, grpc, store_pb2, store_pb2_grpc
values = {}
class Store:
    async def Put(self, request, context):
        print("got", request.text)
        values.setdefault("<k>", request.text)
        return request
    async def Get(self, request, context):
        breakpoint()
        await asyncio.sleep(0.1)
        if not values:
            return request
        return store_pb2.Text(text=values["<k>"])
async def main():
    server = grpc.aio.server(concurrent.futures.ThreadPoolExecutor())
    store_pb2_grpc.add_StoreServicer_to_server(Store(), server)
    server.add_insecure_port(f"127.0.0.1:{sys.argv[1]}")
    await server.start()
    while True:
        await asyncio.sleep(0.01)
asyncio.run(main())
"""
THREADS = re.sub(r"async |await |\.aio|asyncio.run", "", ASYNCIO).replace("asyncio.", "time.")
LINES = """\
What server.py ran for step 4:
    8  {0}def Get(self, request, context):
  ...
   10      {1}.sleep(0.1)
   11      if not values:
  ...
   13      return store_pb2.Text(text=values["<k>"])
`values` comes from Put(), in step 3:
    6  values.setdefault("<k>", request.text)
"""
CODE = Excerpt("a.py", 1, ["secret"], step=1, lines=[1], few=[1])


def failed(expected="new", steps=("Get",), **fields):
    failure = Failure("wrong", steps=[*steps], printed=[["secret"]], untraced="no time")
    return Outcome("failed", expected, "old", certain=True, failure=replace(failure, **fields))


def traced(**fields):
    return failed(code=[CODE], **fields)


@pytest.fixture
def folders(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    put(tmp_path, {"lab/checks.py": CHECKS, "work/store.proto": PROTO, "work/server.py": THREADS})
    return [str(tmp_path / "lab"), str(tmp_path / "work")]


@pytest.fixture
def graded(folders, tmp_path):
    """Grade with these outcomes of the first and the second run."""
    put(tmp_path, {"lab/checks.py": CHECKS.partition("@scenario_of")[0]})
    lab = known.load(tmp_path / "lab")

    def run(*outcomes, is_only_one=False, **options):
        machine = ScriptedMachine(overwrites=list(outcomes))
        options = grade.Options([lab.id], lab.rubric(), {lab.id: "."}, **options)
        (result,) = grade.Grader(machine, options).grade(tmp_path / "work", is_only_one)
        return result, [job.is_traced for job in machine.jobs["overwrites"]]

    return run


@pytest.mark.parametrize(
    "server, words",
    [
        (ASYNCIO, ("async ", "await asyncio")),
        pytest.param(THREADS, ("", "time"), marks=pytest.mark.slow),
    ],
    ids=["asyncio", "threads"],
)
def test_a_wrong_reply_shows_prints_and_lines_in_a_teachers_lab(folders, tmp_path, server, words):
    put(tmp_path, {"work/server.py": server})
    text = tmp_path / "report.md"
    page = tmp_path / "report.html"
    options = "-x", "--only", "overwrites", "--report", text, "--report", page
    out = python("labtools", "check", *folders, *options).stdout
    for report, margin in (out, "  "), (text.read_text(), "    "):
        assert re.search(r"2\. .*\n +\| got old\n +3\. .*\n +\| got new\n +> 4\. ", report)
        assert indent(LINES.format(*words), margin) in report and report.count("| got old") == 1
        assert "The breakpoint() at server.py:9 was ignored" in report
    shown, _, folded = page.read_text().partition("More of your code")
    assert re.findall(r"<span> +(\d+)  ", shown) == ["8", "10", "11", "13"]
    assert shown.index('class="diagram') < shown.index("def Get") and "def Put" in folded
    assert "  12              return request<" in shown and "<k>" not in shown + folded


@pytest.mark.parametrize(
    "second, step",
    [
        (traced(), 1),
        (traced(steps=["poll", "Get"]), 0),
        (Outcome("passed"), None),
        (replace(traced(), status="unsafe"), 1),
        (traced(expected="another thing"), None),
    ],
)
def test_the_second_run_changes_only_the_lines_and_only_if_it_is_alike(graded, second, step):
    lab, runs = graded(failed(), second)
    (own,) = lab.results
    untraced_lab, _ = graded(failed(), hurried=True)
    (plain,) = untraced_lab.results
    assert runs == [False, True] and replace(own, failure=plain.failure) == plain
    wanted_steps = [] if step is None else [step]
    assert [excerpt.step for excerpt in own.failure.code] == wanted_steps
    assert ("did not come again" in reports.markdown("", [lab])) == (step is None)


def test_other_keys_do_not_make_the_second_run_another(graded):
    first, second = (f"get of the key {key} returns the saved text" for key in ("abcde", "vwxyz"))
    assert graded(failed(first), traced(expected=second))[0].results[0].failure.code


@pytest.mark.parametrize("seconds, hurried", [(0, True), (20, False)])
def test_a_report_says_so_if_there_was_no_time_for_a_second_run(graded, seconds, hurried):
    lab, runs = graded(replace(failed(), seconds=seconds), hurried=hurried)
    assert runs == [False] and "no time to trace" in reports.terminal(lab, 1)


def test_what_a_hidden_check_has_seen_is_in_no_report(graded):
    lab, _ = graded(failed(), traced())
    (own,) = lab.results
    assert reports.markdown("ann", [lab]).count("secret") == 2
    hidden = replace(own, test=replace(own.test, test="other", visibility="hidden"))
    lab.results = [replace(own, status="unsafe", witness="other"), hidden]
    tests = reports.gradescope([lab], "")["tests"]
    shown = [test for test in tests if test["visibility"] == "visible"]
    assert "secret" not in f"{shown}{reports.markdown('ann', [lab])}{reports.html('ann', [lab])}"


def test_results_open_with_their_lines_also_from_format_6(graded):
    lab, _ = graded(failed(), traced())
    stored = json.loads(json.dumps(as_json([lab])))
    assert from_json(stored) == [lab]
    (row,) = stored["labs"][0]["results"]
    del row["failure"]
    function = {"file": "a.py", "name": "f", "first": 7, "text": ["one = 1", "two = 2", "unused"]}
    ran = {"file": "a.py", "number": 8}
    origin = {"file": "a.py", "number": 7}
    row["lines"] = {"ran": [ran], "origins": [origin], "functions": [function]}
    row.update(steps=["Put"], printed=[["said"]], stacks=["a frame"], harm="a loss")
    (older,) = from_json(stored)
    kept = "1. Put", "| said", "a frame", "8  two = 2", "7  one = 1"
    assert all(text in reports.markdown("ann", [older]) for text in kept)
    assert older.results[0].failure.harm == "a loss" and "unused" in reports.html("ann", [older])


def test_prints_stay_with_a_step_that_is_reworded_and_a_flood_is_cut():
    steps = Steps(print, lambda: None)
    for step in "start", "flood", "call":
        steps.append(step)
        for _ in range(1000 if step == "flood" else 1):
            steps.hear("server", step)
    steps[-1] += " -> True"
    spans = steps.spans(["foreign", *steps[1:]])
    assert list(spans) == [2, 3] and list(spans[3].printed) == [("server", "call")]
    assert (spans[2].count, len(spans[2].printed)) == (1000, 20)


def test_gradescope_gets_the_lines_in_spite_of_its_deadline(graded):
    lab, _ = graded(failed(stacks=["a frame"]), traced(), hurried=True, is_only_one=True)
    (entry,) = reports.gradescope([lab], "")["tests"]
    assert "a frame" in entry["output"] and "1  secret" in entry["output"]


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


def test_lines_come_from_decorators_and_other_threads(folders, tmp_path, unhurried):
    put(tmp_path, {"work/server.py": re.sub("(?s)values = .*(?=def main)", INDIRECT, THREADS)})
    code_part = unhurried(*folders, "-x").rpartition("What server")[2]
    ran, _, earlier = code_part.partition("comes")
    assert "reply.text[:9]" in ran and 'if "k" not in values' in earlier
    assert "beats" not in earlier


def planted(folder, lab, name, right, wrong):
    path = copy_to_edit(plain_folder(lab), folder / "planted") / name
    assert right in path.read_text("utf-8")
    path.write_text(path.read_text("utf-8").replace(right, wrong), "utf-8")
    return path.parent


@pytest.fixture
def unhurried(monkeypatch, capsys):
    """Return the output of `labs check`, whose traced run gets all the time that it needs."""
    monkeypatch.setattr(check_lab, "_LAST_TIME", 600.0)
    monkeypatch.setenv("COLUMNS", "300")

    def check(*words):
        assert check_lab.main([*map(str, words)]) == 1
        return capsys.readouterr().out

    return check


def test_a_wrong_datagram_shows_the_lines_before_it_was_sent(unhurried, tmp_path):
    work = planted(tmp_path, 1, "server.py", "int(seqno0) + 1}", "int(seqno0) + 2}")
    assert "int(seqno0) + 2}" in unhurried(1, work, "--only", "start_is_acked")


@pytest.mark.slow
@pytest.mark.parametrize(
    "lab, name, check, right, wrong",
    [
        (2, "server.py", "other_numbers_are_right", "isqrt(n) + 1", "isqrt(n) - 1"),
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
    assert "a duplicate was stored" in out and "seen a corrupt file" in out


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
@pytest.mark.ci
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
