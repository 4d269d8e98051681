"""The page saves a run as a test, which fails on the bug and passes once it is mended."""

import re
import shutil

import pytest

from labtools.catalog import plain_folder
from tests.simulation.planted import CASES, REPEATABLY, edited, options_in, planted, simulate
from tests.simulation.stepped import FIGURE_8, function_in
from tests.support.edits import change

# A fix may keep the faults of a saved test from coming up.
pytestmark = pytest.mark.filterwarnings("ignore:These faults have not come up")


def play(source):
    """Run the test in a saved file; return its cluster."""
    test = function_in(f"{source}        return cluster\n")
    return test()


def mend(folder, case):
    shutil.rmtree(folder)
    planted(folder.parent, case | {"edits": []})


def calls_in(source):
    return re.findall(r"(?m)^ +cluster\.(.*?)(?:  #.*)?$", source)


def test_figure_8_is_saved_up_to_its_finding(step, tmp_path):
    case = CASES["l6b-figure-8"]
    folder = planted(tmp_path, case)
    run = step(folder)
    run.perform(FIGURE_8)
    saved = run.do("save_test")
    assert saved["name"] == "test_a_leader_counts_copies_only_in_its_own_term.py"
    assert calls_in(saved["source"])[:3] == [
        "time_out(0)",
        "deliver()",
        'call(0, "SetVal", key="x", value="1")',
    ]
    assert "cluster.deliver()  # The rule is broken here.\n\n" in saved["source"]
    with pytest.raises(AssertionError, match="R4 of lab 6b"):
        play(saved["source"])
    mend(folder, case)
    play(saved["source"])
    change(folder / "election.py", "if is_granted and", "if False and")
    with pytest.raises(AssertionError, match="still false"):
        play(saved["source"])
    run.elect(1)  # The page goes on where it was.
    assert run.roles()[1] == "leader 5"


@pytest.mark.parametrize(
    ("name", "needs_seed"),
    [
        ("l6-late-vote", False),
        ("l6-no-lock", True),
        ("l6b-figure-8", False),
        ("l6b-reply-of-an-earlier-term", False),
        ("l6c-same-sequence-is-new", False),
        ("l6c-no-fsync", True),
    ],
)
def test_the_finding_of_a_search_becomes_a_test(step, tmp_path, name, needs_seed):
    folder = planted(tmp_path, CASES[name])
    screen = simulate(folder, *REPEATABLY).stdout
    rule = re.search(r"FAIL  (.{30})", screen)[1]
    source = step(folder, *options_in(screen)).do("save_test")["source"]
    assert ("seed=" in source) == needs_seed
    with pytest.raises(AssertionError, match=re.escape(rule)):
        play(source)
    mend(folder, CASES[name])
    play(source)


def test_each_action_of_the_page_is_saved_and_does_the_same_in_the_test(step):
    run = step(plain_folder("6c"), "-n", 4)
    run.perform([("time out", 0)] * 3)
    run.do("hold", message=run.messages()[0])
    run.do("drop", message=run.messages()[1])
    run.do("deliver", message=run.messages()[-1])
    run.do("release", message=run.messages()[0])
    run.do("cut_one_way", one="server 2", other="server 1")
    run.do("delay", one="server 1", amount=20)
    run.do("lose", amount=10)
    run.do("heal", fault="20 ms delay to or from server 1")
    run.do("go", seconds=0.3)
    run.heal()
    run.write(0, 'a "key"\n', "é")
    run.perform([("press", "kill", 3), ("press", "restart", 3)])
    run.do("go", to="next")
    source = run.do("save_test")["source"]
    *calls, last = calls_in(source)
    assert calls[3:] == [
        'hold("RequestVote", 0, 1)',
        'drop("RequestVote", 0, 2)',
        'deliver("RequestVote", 0, 3, index=-1)',
        'release("RequestVote", 0, 1)',
        "cut(2, 1, one_way=True)",
        "disturb(1, delay=0.02)",
        "disturb(loss=0.1)",
        "heal(1)",
        "cut(2, 1, one_way=True)",
        calls[12],
        "heal()",
        r'call(0, "SetVal", key="a \"key\"\n", value="é")',
        "kill(3)",
        "restart(3)",
    ]
    assert calls[12].startswith("run(seconds=0.") and last.startswith("run(seconds=0.0")
    assert "Warning" not in source
    servers = play(source).servers
    assert [f"{server.role} {server.term}" for server in servers] == run.roles()


def test_a_page_without_any_action_is_a_test_to_fill_in(step):
    source = step(plain_folder(6)).do("save_test")["source"]
    assert "# Add what you expect" in source
    assert play(source).leader is None


def test_healing_the_user_s_cut_leaves_the_cuts_of_a_seed(step):
    run = step(plain_folder(6), "--seed", 1)
    run.do("cut", one="server 0", other="server 1")
    run.do("heal", fault="no calls between server 0 and server 1")
    source = run.do("save_test")["source"]
    assert calls_in(source) == ["cut(0, 1)", "heal(0, 1)"]
    assert 'seed="1", faults="all", strict=False' in source


def test_a_test_that_ends_unlike_the_page_comes_with_a_warning(step, tmp_path):
    folder = edited(tmp_path, 6)
    run = step(folder)
    change(folder / "server.py", "self.current_term = 0", "self.current_term = 7")
    run.perform([("press", "kill", 0), ("press", "restart", 0)])
    saved = run.do("save_test")
    assert "edited code" in saved["warning"] and "Warning" in saved["source"]
