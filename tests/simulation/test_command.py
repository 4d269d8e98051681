"""`labs simulate` finds a bug, shows it, and repeats it; or it says why it cannot."""

import re

import pytest

from labtools.catalog import full_folder, plain_folder
from labtools.course.files import write_missing
from labtools.course.starter import starter
from labtools.datatypes.files import digest
from labtools.simulation.commands import cli
from labtools.simulation.commands.options import MEASURED_RUNS, parse_args
from labtools.simulation.search.shrinking import GIVEN_UP
from tests.simulation.planted import (
    CASES,
    REPEATABLY,
    UNTIL_FOUND,
    add_prints,
    edited,
    options_in,
    planted,
    simulate,
    story,
)
from tests.support.edits import change
from tests.tools.commands import python

VOTE = "            if result:\n                self.vote_for(request.candidate_id)\n"
TWO_LOCKS = "server.py", VOTE, f"        with self.lock:\n{VOTE}"
OBSERVE = "        if term > self.current_term:\n"
START = "    server.start()\n"
TYPO = "                print(error.message)\n"
UNREAD_FUTURE = """
class Peer:
    def __repr__(self):
        for number in range(2):
            text = f"peer {number}"
        return text

ThreadPoolExecutor(1).submit(lambda: {}[Peer()])
"""
# The loader imports the checks by their names, which the contracts of `make lint` cannot see.
PREPARE = """
import pathlib, sys
from labtools.simulation.commands import cli
cli.prepare(*map(pathlib.Path, sys.argv[1:]))
print(*sys.modules)
"""


def without_lines(rows):
    return [re.sub(r"\.py:\d+", "", row) for row in rows]


@pytest.mark.slow
def test_a_race_is_found_and_shown_and_repeats_with_prints_and_a_breakpoint(tmp_path):
    folder = edited(tmp_path, 6, TWO_LOCKS)
    before = digest(folder)
    found = simulate(folder, *REPEATABLY)
    assert found.returncode == 1
    assert found.stdout.startswith("FAIL  A server votes once in a term (R4 of lab 6), after ")
    assert len(re.findall(r"\d+  self.voted_for = candidate", found.stdout)) == 2
    assert digest(folder) == before

    change(folder / "server.py", START, f"{START}    if raft.id == 1:\n        breakpoint()\n")
    add_prints(folder / "server.py")
    typed = "p time.monotonic()\nprint(raft.id * 111)\np time.monotonic()\nc\n"
    again = simulate(folder, *options_in(found.stdout), "--verbose", typed=typed)
    assert again.returncode == 1
    assert without_lines(story(again.stdout)) == without_lines(story(found.stdout))
    first_time, product, second_time = re.findall(r"\(Pdb\) ([\d.]+)\n", again.stdout)
    assert (product, second_time) == ("111", first_time)
    request = r"asks (server \d): RequestVote\(term=1\)\n(?s:.*?)\1 \| in RequestVote\n"
    assert re.search(request, again.stdout)


@pytest.mark.slow
def test_finding_and_compiling_a_lab_imports_no_check(tmp_path):
    done = python("-c", PREPARE, plain_folder("6c"), tmp_path)
    of_checks = [module for module in done.stdout.split() if ".checks." in module]
    assert of_checks == ["labtools.checks.signs"], done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("name", CASES)
def test_a_bug_is_shown_on_one_screen_and_repeats(tmp_path, name):
    folder = planted(tmp_path, CASES[name])
    found = simulate("lab", *UNTIL_FOUND, cwd=tmp_path)
    rows = found.stdout.splitlines()
    assert found.returncode == 1
    assert len(rows) <= 40 and max(map(len, rows)) <= 100
    assert re.search(CASES[name].get("shows", ""), found.stdout)
    again = simulate(folder, *options_in(found.stdout))
    assert story(again.stdout) == story(found.stdout)


WITHOUT_SHRINKING = """
import functools, sys
from labtools.simulation.commands import cli
cli.simplify = functools.partial(cli.simplify, seconds=0)
sys.exit(cli.main(sys.argv[1:]))
"""


@pytest.mark.slow
def test_a_race_among_too_many_faults_to_name_is_explained_alike_in_its_repeat(tmp_path):
    folder = planted(tmp_path, CASES["l6b-store-without-lock"])
    found = python("-c", WITHOUT_SHRINKING, folder, *UNTIL_FOUND)
    assert GIVEN_UP in found.stdout and "This is a race" in found.stdout
    again = simulate(folder, *options_in(found.stdout))
    assert story(again.stdout) == story(found.stdout) and "This is a race" in again.stdout


@pytest.mark.slow
def test_a_seed_alone_is_shrunk_to_a_command_with_its_faults(tmp_path):
    folder = edited(tmp_path, 6, TWO_LOCKS)
    _, variant, *_ = options_in(simulate(folder, *UNTIL_FOUND).stdout)
    seed = variant.partition(".")[0]
    shrunk = simulate(folder, "--seed", seed)
    assert options_in(shrunk.stdout)[:3] == ["--seed", seed, "--faults"]
    again = simulate(folder, *options_in(shrunk.stdout))
    assert again.stdout == shrunk.stdout.replace(f"{GIVEN_UP}\n", "")  # A repeat shrinks nothing.
    assert story(simulate(folder, "--seed", seed, "--faults", "all").stdout) != story(shrunk.stdout)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lab", "edit", "shown"),
    [
        (
            6,
            ("server.py", OBSERVE, f"        self.addresses[term]\n{OBSERVE}"),
            r"No exception escapes: KeyError in observe.*self.addresses\[term\]",
        ),
        (
            6,
            ("server.py", "except grpc.RpcError:\n", f"except grpc.RpcError as error:\n{TYPO}"),
            r"AttributeError in call.*has no attribute 'message'",
        ),
        (
            6,
            ("server.py", "\n\nclass Server(", f"{UNREAD_FUTURE}\n\nclass Server("),
            r">  0.0\d+ s  server \d raises KeyError.*KeyError: peer 1\n",
        ),
        (
            "6b",
            ("election.py", "threading.RLock()", "threading.Lock()"),
            "No deadlock.*a thread waits for itself.*with self.lock:",
        ),
        (
            "6b",
            ("server.py", "self.committed.wait_for(", "while True: election.time.sleep(1); ("),
            "a thread keeps a lock while it waits.*SetVal from a client.*in append",
        ),
        (
            6,
            ("server.py", OBSERVE, f"        while term == 2:\n            pass\n{OBSERVE}"),
            "Every loop ends.*a loop in observe does not end.*while term == 2",
        ),
        (
            6,
            ("server.py", OBSERVE, f"        if term == 2:\n            os._exit(1)\n{OBSERVE}"),
            "A server keeps running.*os._exit",
        ),
        (
            6,
            ("server.py", "len(addresses) // 2 + 1", "len(addresses) + 1"),
            "A majority elects a leader.*has got (\\d) of \\1 votes.*without any fault",
        ),
        (
            "6c",
            ("server.py", "        os.fsync(file.fileno())\n", ""),
            "loses? (its|their) power.*unsynced changes to state.json.*lost",
        ),
    ],
    ids=[
        *("exception", "typo", "unread future", "deadlock", "kept lock", "loop", "exit"),
        *("no leader", "power cut"),
    ],
)
def test_each_kind_of_finding_names_its_place(tmp_path, lab, edit, shown):
    found = simulate(edited(tmp_path, lab, edit), *UNTIL_FOUND)
    assert found.returncode == 1
    assert re.search(shown, found.stdout, re.DOTALL), found.stdout


@pytest.mark.slow
def test_without_a_folder_the_plain_solution_is_searched_and_nothing_is_proven():
    done = simulate("--seconds", 1)
    assert done.returncode == 0
    assert re.match(r"Nothing found in our plain .* 6: \d+ run", done.stdout)
    judged = r"\nJudged: \d+ elections?, 0 commits, 0 reads and 0 restarts.\nRules that were never"
    assert re.search(rf"{judged} judged: .*\n(RPCs that .*\n)?That proves nothing", done.stdout)
    runs = int(re.search(r"(\d+) runs?", done.stdout)[1])
    next_seed = int(re.search(rf"simulate --runs {MEASURED_RUNS} --start (\d+)\n$", done.stdout)[1])
    assert next_seed == runs + 1


@pytest.mark.slow
def test_a_search_of_so_many_runs_plays_just_those():
    done = simulate("--runs", 4, "--start", 10)
    assert done.returncode == 0 and ": 4 runs, " in done.stdout
    assert f"{MEASURED_RUNS} runs find about two in three bugs" in done.stdout
    assert done.stdout.endswith(f"simulate --runs {MEASURED_RUNS} --start 14\n")


@pytest.mark.slow
@pytest.mark.parametrize("options", [[], ["--ignore", "votes once"]])
def test_a_long_search_proves_nothing_either_and_says_how_to_go_on(monkeypatch, capsys, options):
    monkeypatch.setattr(cli, "MEASURED_RUNS", 15)
    monkeypatch.setattr(cli.system, "on_stop", lambda handler: None)
    assert cli.main(["--runs", "15", *options]) == 0
    printed = " ".join(capsys.readouterr().out.split())
    assert "That proves nothing" in printed and "stop" not in printed
    assert re.search(r"To go on with new seeds: .*simulate --runs 15 --start 16", printed)


@pytest.mark.slow
@pytest.mark.parametrize("options", [[0], [5, "--seconds", 3], [5, "--seed", 1], [5, "--watch"]])
def test_a_number_of_runs_that_cannot_apply_is_refused(options):
    done = simulate("--runs", *options)
    assert done.returncode == 2 and "--runs" in done.stderr


@pytest.mark.slow
def test_a_search_begins_at_the_given_seed(tmp_path):
    found = simulate(edited(tmp_path, 6, TWO_LOCKS), "--start", 5000, *UNTIL_FOUND)
    assert 5000 <= int(options_in(found.stdout)[1].partition(".")[0]) < 6000


@pytest.mark.slow
def test_the_command_of_a_finding_that_is_gone_says_so(tmp_path):
    done = simulate(plain_folder(6), "--seed", "1.18.6.13.6.24", "--faults", "5mnp,4bij")
    assert done.returncode == 0
    assert "it no longer gives the run of that finding" in done.stdout


@pytest.mark.slow
def test_a_starter_is_told_that_no_server_asks_for_votes(tmp_path):
    write_missing(starter(6), tmp_path)
    assert "Seen:     no server asks for votes" in simulate(tmp_path, *UNTIL_FOUND).stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    ("new", "reason"),
    [
        (
            "    import socket; socket.socket().accept()\n",
            r"server.py:\d+ uses socket.accept. The simulation stops at the first such line.*",
        ),
        ("    raft.begin()\n", r"the server does not start: AttributeError: .* at server.py:\d+"),
        (
            "    server start()\n",
            r"the server does not start: SyntaxError: .*server.py, line.*",
        ),
        ("    while True: pass\n", r"the server never starts to listen: .* server.py:\d+ .*"),
        ("    sum(iter(int, 1))\n", r"server.py:\d+ has not returned .*, even without any fault"),
        (
            "    sys.exit('no')\n",
            r"the server ends at once, at server.py:\d+. Its last line is: no",
        ),
        (f"{START}    server._state\n", r"server.py:\d+ uses Server._state. .*"),
    ],
)
def test_a_program_that_cannot_be_simulated_gets_one_line_and_no_verdict(tmp_path, new, reason):
    done = simulate(edited(tmp_path, 6, ("server.py", START, new)))
    assert (done.returncode, done.stdout) == (2, "")
    assert re.fullmatch(f"labs simulate: cannot simulate this program: {reason}\n", done.stderr)


@pytest.mark.slow
def test_the_full_solution_cannot_be_simulated():
    done = simulate(full_folder(6))
    assert done.returncode == 2 and len(done.stderr.splitlines()) == 1


@pytest.mark.parametrize(
    "arguments",
    [
        *("--seconds 0", "--seconds nan", "--seed 1.x", "--faults abcd", "--seed 1 --faults a"),
        *("--seed 1 --faults 0", "--seed 1 --faults 0abc", "--seed 1 --faults 0ab=="),
        *("--lab 5", "6c lab", "--start 1.5", "--start -1", "--start 2 --seed 3"),
    ],
)
def test_a_wrong_option_gets_one_line(capsys, arguments):
    with pytest.raises(SystemExit, match="2"):
        parse_args(arguments.split())
    assert len(capsys.readouterr().err.splitlines()) == 1
