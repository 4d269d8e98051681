"""`labs simulate --watch`: what each control does to the cluster, without a browser."""

import random
import re

import pytest

from labtools.catalog import plain_folder
from labtools.datatypes.files import digest
from labtools.simulation.commands.options import parse_args
from tests.simulation.planted import (
    CASES,
    REPEATABLY,
    UNTIL_FOUND,
    edited,
    options_in,
    planted,
    simulate,
)
from tests.simulation.stepped import FIGURE_8, INDEXES
from tests.support.edits import change
from tests.support.live_page import do

RESTING = ["follower 0"] * 3


def test_a_vote_is_split_and_going_back_begins_a_future_with_a_leader(step):
    run = step(plain_folder(6))
    assert run.roles() == RESTING
    began = run.text("clock")
    run.time_out(1)
    assert run.roles() == ["follower 0", "candidate 1", "follower 0"]
    assert re.search(
        r"server 1 current_term 0 → 1 server.py:\d+ self.current_term \+= 1", run.text("changes")
    )
    run.perform([("time out", 0), ("time out", 2), ("deliver all",)])
    assert "Split vote in term 1" in run.text("verdict")
    assert run.text("clock") == began
    split = run.snapshot()

    run.do("go", to="back")
    run.do("go", to="back")
    assert run.roles() == ["candidate 1", "candidate 1", "follower 0"]
    assert "no longer in flight" in run.refuses("deliver", message=99)
    run.do("go", to="next")
    run.do("go", to="next")
    assert run.snapshot() == split

    run.do("go", to="back")
    run.do("go", to="back")
    run.deliver_all()
    assert run.roles() == ["candidate 1", "leader 1", "follower 1"]
    assert "Split vote" not in run.text("verdict")
    run.script.interrupt()
    assert run.script.wait() == 0


def test_next_shows_each_heartbeat_and_a_skip_only_what_is_new(step):
    run = step(plain_folder(6))
    run.elect(0)
    run.do("go", seconds=0.5)
    stories = []
    for _ in range(5):
        run.do("go", to="next")
        stories.append(run.text("story"))
    assert "Server 0 sends AppendEntries to server 1 and server 2." in stories
    run.do("go", to="next", skips=True)
    assert run.text("story") == "Nothing but idle heartbeats for 1 s."
    assert re.search(r"idle heartbeats for 1\.[45]\d s", run.text("rows"))
    run.isolate(0)
    for _ in range(3):  # Each follower loses its first heartbeat.
        run.do("go", to="next", skips=True)
    assert re.search(r"Server [12] is now a candidate in term 2", run.text("story"))
    for _ in range(3):
        run.do("go", to="back", skips=True)
    assert run.text("story") == "No calls to or from server 0."


@pytest.mark.parametrize("lab", ["6b", "6c"])
def test_a_right_leader_keeps_the_write_of_figure_8(step, lab):
    run = step(plain_folder(lab))
    run.perform(FIGURE_8[:-2])
    assert run.roles()[2] == "candidate 4"
    run.do("go", seconds=1)
    assert "value='1'" in run.call(2, "GetVal", key="x")
    assert not run.text("findings")


def test_a_write_that_no_leader_has_committed_may_be_lost(step, tmp_path):
    no_empty_entry = "server.py", "        self.log.append(pb.Entry(term=self.current_term))\n", ""
    run = step(edited(tmp_path, "6b", no_empty_entry))
    run.perform(FIGURE_8)
    assert len(re.findall(rf"commit index 0 ({INDEXES} )?term 2 x 2", run.text("logs"))) == 3
    run.do("go", seconds=1)
    assert not run.text("findings")


def test_a_restart_keeps_the_disk_and_runs_the_edit_also_in_a_replay(step, tmp_path):
    folder = edited(tmp_path, "6c")
    run = step(folder)
    run.elect(0)
    assert run.write(0, "river", "Don").endswith("waiting…")
    run.elect(0)
    assert run.do("view")["reply"] == "SetVal(river, Don) at server 0: success=True"
    run.press("kill", 1)
    assert run.refuses("send", lane="server 1", method="GetLeader", fields={}).endswith("running")
    change(
        folder / "server.py",
        "        self.saved: object",
        "        self.edit = 7\n        self.saved: object",
    )
    before = digest(folder)
    run.press("restart", 1)
    kept = rf"server 1 commit index 0 {INDEXES} term 1 \(no write\) term 1 river"
    assert re.search(kept, run.text("logs"))
    assert digest(folder) == before
    run.elect(0)
    after = run.snapshot()
    change(folder / "server.py", "self.edit = 7", "self.edit = (")
    run.do("go", to="back")
    run.deliver_all()
    assert run.snapshot() == after
    assert "edit 7" in run.text("variables")
    run.press("kill", 2)
    run.press("restart", 2)
    assert "Server 2 raises SyntaxError" in run.text("findings")


@pytest.mark.parametrize("name", CASES)
def test_a_finding_opens_before_its_first_event_and_plays_to_the_same_end(step, tmp_path, name):
    folder = planted(tmp_path, CASES[name])
    screen = simulate(folder, *UNTIL_FOUND).stdout
    seen = re.search(r"Seen: +(.{20})", screen)[1]
    run = step(folder, *options_in(screen))
    assert not run.text("findings")
    fails = re.search(r"At ([\d.]+ s) this run fails", run.text("story"))[1]
    printed = re.search(r"This run fails at ([\d.]+) s", run.script.transcript())[1]
    assert fails == f"{printed} s"
    while not run.do("go", seconds=1)["stops"]:
        pass
    assert seen in run.text("findings")
    assert abs(float(run.text("clock")[:-2]) - float(fails[:-2])) < 0.003
    run.do("go", to="start")
    opened = run.snapshot()
    run.isolate(0)  # This works even if the finding begins before that server has started.
    assert "this run fails" not in run.text("story")
    run.do("go", to="start")
    assert run.snapshot() == opened


def test_a_finding_opens_at_its_first_call_and_not_at_an_earlier_write(step, tmp_path):
    folder = planted(tmp_path, CASES["l6b-steps-back-twice"])
    screen = simulate(folder, *REPEATABLY).stdout
    times = {text: float(time) for time, text in re.findall(r"([\d.]+) s  (.*)", screen)}
    write = min(time for text, time in times.items() if "SetVal" in text)
    refused = min(time for text, time in times.items() if "AppendEntries(" in text)
    run = step(folder, *options_in(screen))
    run.do("go", to="next")
    assert write < refused == pytest.approx(float(run.text("clock")[:-2]), abs=0.002)
    assert "sends AppendEntries" in run.text("story")


@pytest.mark.parametrize("lab", ["6", "6b", "6c"])
def test_no_action_makes_a_right_cluster_break_a_rule_and_each_replays_alike(step, lab):
    run = step(plain_folder(lab))
    chance = random.Random(lab)

    def any_request(count):
        lane = f"server {chance.randrange(3)}"
        fate = chance.choice(["deliver", "deliver", "hold", "release", "drop"])
        write = {"lane": lane, "method": "SetVal", "fields": {"key": "k", "value": f"v{count}"}}
        return chance.choice(
            [
                *[("press", {"button": "time out", "lane": lane}), ("deliver_all", {})] * 3,
                *[(fate, {"message": chance.choice(run.messages() or [0])})] * 3,
                ("press", {"button": "kill", "lane": lane}),
                *[("press", {"button": "restart", "lane": lane})] * 3,
                ("send", write),
                ("send", {"lane": lane, "method": "GetVal", "fields": {"key": "k"}}),
                (chance.choice(["cut", "lose", "delay"]), {"one": lane, "amount": 50}),
                ("cut_one_way", {"one": lane, "other": f"server {chance.randrange(3)}"}),
                ("heal", {}),
                ("go", {"seconds": chance.random() / 5}),
                ("go", {"to": "next"}),
            ]
        )

    for count in range(200):
        action, request = any_request(count)
        before = run.do("view")["index"]
        _, answer = do(run.page, action, request)
        assert "replay" not in answer.get("error", "") and "ended" not in answer.get("error", "")
        if count % 5 == 0 and run.do("view")["index"] > before and action != "go":
            first = run.snapshot()
            run.do("go", to="back")
            run.do(action, **request)
            assert run.snapshot() == first
    assert not run.text("findings")


def test_an_action_in_the_past_comes_at_the_time_to_which_the_run_was_played(step):
    run = step(plain_folder(6))
    run.do("go", seconds=0.1)
    paused = run.text("clock")
    run.time_out(0)
    first = run.snapshot()
    run.do("go", seconds=1)
    run.do("go", index=first[-1] - 2)
    run.do("go", seconds=0.05)
    assert run.text("clock") < paused
    earlier = run.text("clock")
    run.time_out(1)
    assert (run.text("clock"), run.roles()[:2]) == (earlier, ["follower 0", "candidate 1"])


def test_a_loop_that_keeps_the_lock_is_named_and_no_skip_passes_it(step, tmp_path):
    loops = "server.py", 'print("Votes received")', "while self.id == 0: pass"
    run = step(edited(tmp_path, 6, loops))
    run.elect(0)
    while "blocked" not in run.text("verdict"):
        run.do("go", to="next", skips=True)
        assert "idle" not in run.text("story")
    assert re.search(r"Server 0 is blocked.*in lead: while self.id == 0", run.text("verdict"))


def test_a_server_whose_calls_wait_during_its_suspension_is_not_called_blocked(step, tmp_path):
    suspends = "self.suspended_until = time.monotonic() + request.period"
    run = step(edited(tmp_path, 6, ("server.py", suspends, "time.sleep(request.period)")))
    run.elect(0)
    run.call(1, "Suspend", period="3")
    run.do("go", seconds=1)
    assert not run.text("verdict")


def test_a_split_vote_is_named_until_a_winner_and_also_when_the_terms_have_begun_again(step):
    run = step(plain_folder(6))
    split = [("time out", 0), ("time out", 1), ("time out", 2), ("deliver all",)]
    run.perform([*split, ("time out", 0), ("elect", 0)])
    assert run.roles()[0] == "leader 2"
    assert "Split vote" not in run.text("verdict")
    run.elect(0)
    run.perform(
        [("press", button, number) for button in ("kill", "restart") for number in range(3)]
    )
    run.perform(split)
    assert "Split vote in term 1" in run.text("verdict")


def test_a_program_that_hangs_ends_the_simulation_but_keeps_the_steps(step, tmp_path):
    sleeps = 'print(f"Sleeping for {request.period} seconds")'
    hangs = "server.py", sleeps, "sum(range(10**15 if request.period == 7 else 0))"
    run = step(edited(tmp_path, 6, hangs))
    run.time_out(0)
    error = run.refuses("send", lane="server 1", method="Suspend", fields={"period": "7"})
    assert re.search(r"server.py:\d+ has not returned", error)
    run.do("go", to="back")
    assert run.roles() == RESTING
    assert "RequestVote" in run.do("save")["html"]


@pytest.mark.parametrize(
    ("action", "request_", "error"),
    [
        ("go", {"seconds": -1}, "a move needs"),
        ("go", {"index": "last"}, "a move needs"),
        ("press", {"button": "restart", "lane": "server 0"}, "has no button"),
        ("press", {"button": "kill", "lane": "server 9"}, "there is no program"),
        ("cut", {"one": "server 0", "other": "server 0"}, "two different programs"),
        ("delay", {"amount": 0}, "from 1 to 10000 ms"),
        ("send", {"lane": "server 0", "method": "Suspend", "fields": {"period": "x"}}, "not take"),
    ],
)
def test_a_bad_request_is_refused_and_loses_no_step(step, action, request_, error):
    run = step(plain_folder(6))
    run.elect(0)
    run.do("go", to="start")
    assert error in run.refuses(action, **request_)
    run.do("go", index=99)
    assert run.roles()[0] == "leader 1"


def test_heal_says_which_fault_ends(step):
    run = step(plain_folder(6))
    run.isolate(2)
    run.do("cut")
    run.do("cut", one="server 0", other="server 1")
    run.do("lose", one="server 1", amount=30)
    run.do("delay", amount=50)
    run.do("heal", fault="no calls to or from server 2")
    assert run.text("story") == "You end the isolation of server 2."
    run.heal()
    assert run.text("story") == (
        "You end the cut of all links. You end the cut between server 0 and server 1."
        " You end the 30 % loss to or from server 1. You end the 50 ms delay on any link."
    )


def test_heal_also_ends_a_cut_of_a_seed(step):
    for seed in range(1, 20):
        run = step(plain_folder(6), "--seed", seed)
        for index in range(0, run.do("view")["count"], 20):
            run.do("go", index=index)
            if run.text("faults"):
                run.heal()
                assert run.text("story").startswith("You end the cut that separates server")
                assert not run.text("faults")
                return
    pytest.fail("none of these seeds has a cut")


def test_without_a_folder_five_servers_of_our_6b_need_three_votes(step):
    run = step("-n", 5)
    assert "our plain solution of lab 6b" in run.script.transcript()
    run.time_out(4)
    for expected in "candidate 1", "leader 1":
        run.do("deliver", message=run.messages()[0])
        run.do("deliver", message=run.messages()[-1])
        assert run.roles()[4] == expected
    run.press("kill", 3)
    run.press("restart", 3)
    run.write(4, "x", "1")
    run.elect(4)
    assert run.text("logs").count("x 1") == 5


@pytest.mark.parametrize("options", [[], ["--watch", "--seed", "0"]])
def test_a_search_and_its_seeds_keep_their_lab_and_their_sizes(options, capsys):
    assert parse_args(options).lab is None
    with pytest.raises(SystemExit):
        parse_args([*options, "-n", "5"])
    assert "-n is for --watch without --seed" in capsys.readouterr().err


def test_five_servers_are_offered_only_if_they_read_their_addresses(step, tmp_path):
    assert "--watch -n 5" in step(plain_folder(6)).script.transcript()
    reads = 'Path("config.conf").read_text("utf-8-sig", "replace").splitlines()'
    built_in = '[f"{number} 127.0.0.1 {50000 + number}" for number in range(3)]'
    folder = edited(tmp_path, 6, ("server.py", reads, built_in))
    assert "-n 5" not in step(folder).script.transcript()
    assert "needs servers that read config.conf" in simulate(folder, "--watch", "-n", 5).stderr
