"""`labs cluster --watch`, and what it shares with `labs ring --watch`, without a browser."""

import itertools
import re

import psutil
import pytest

from labtools.__main__ import main
from labtools.clients import raft_client
from labtools.common.ports import free_port, listens
from labtools.common.waiting import pass_time, wait_until
from tests.support.live_page import do
from tests.tools.watched import KEEPS_ITS_LEADER, VOTES_TWICE, plain


def test_in_a_kit_the_client_uses_the_usual_ports_and_ctrl_c_ends_everything(watch, tmp_path):
    main(["kit", str(tmp_path / "kit"), "--labs", "6"])
    run = watch("cluster", plain(tmp_path, "lab6"), cwd=tmp_path / "kit")
    run.shows("state", "follows.*follows")
    client = run.client(0)
    client.send("getleader")
    number, port = map(int, client.expect(r"(\d) 127.0.0.1:(\d+)").groups())
    assert port == run.port + number
    run.shows("rows", f"The server starts at 127.0.0.1:{run.port + 2}.*client calls server 0")
    run.do("press", button="pause", lane="server 1")
    children = psutil.Process(run.script.pid).children(recursive=True)
    run.script.interrupt()
    assert run.script.wait() == 0 and not run.script.err
    assert len(children) >= 3 and not psutil.wait_procs(children, timeout=5)[1]
    assert not listens(run.port) and not listens(run.page)


def test_other_sites_and_wrong_requests_are_refused(watch, tmp_path):
    run = watch("cluster", plain(tmp_path, "lab6"), count=2)
    kill = {"button": "kill", "lane": "server 0"}
    assert do(run.page, "press", kill, Origin="http://example.org")[0] == 403
    assert do(run.page, "view", {}, Host="example.org")[0] == 403
    for action, request in [
        ("press", {}),
        ("press", kill | {"lane": ["server 0"]}),
        ("press", kill | {"button": "resume"}),
        ("press", kill | {"button": "leave"}),
        ("cut", {"one": "client"}),
        ("cut", {"one": "server 0", "other": "server 0"}),
        ("send", {"lane": "server 0", "method": "RequestVote", "fields": {}}),
        ("send", {"lane": "server 0", "method": "Suspend", "fields": {"period": "long"}}),
        ("lose", {"amount": "5"}),
        ("delay", {"amount": float("nan")}),
    ]:
        assert do(run.page, action, request)[0] == 400, request
    assert "Restart" not in run.text("programs") and not run.text("faults")


def test_a_server_that_does_not_start_shows_its_exception(watch, tmp_path):
    broken = "server.py", "    server.start()", "    raise NotImplementedError('TODO')"
    folder = plain(tmp_path, "lab6", broken)
    run = watch("cluster", folder, count=1)
    run.shows("rows", r'Traceback .* File "server.py".* NotImplementedError: TODO')
    run.shows("verdict", "Server 0 had an exception at .* NotImplementedError: TODO")
    run.shows("programs", "Restart")
    request = {"lane": "server 0", "method": "GetLeader", "fields": {}}
    assert "server 0 is not running" in str(do(run.page, "send", request))
    (folder / "server.py").write_text("def (\n")
    do(run.page, "press", {"button": "restart", "lane": "server 0"})
    run.shows("verdict", "at server.py:1: SyntaxError")


def test_servers_that_ignore_the_configuration_get_lanes_and_no_faults(watch, tmp_path):
    first = free_port(count=3)
    own_ports = (
        "server.py",
        '{int(i): f"{host}:{port}" for',
        f'{{int(i): f"{{host}}:{{{first} + int(i)}}" for',
    )
    run = watch("cluster", plain(tmp_path, "lab6", own_ports))
    run.shows("rows", "I am a leader")
    assert "ignore config.conf" in run.text("verdict") and "Isolate" not in run.text("programs")
    assert do(run.page, "cut", {})[0] == 400


def test_a_flood_of_output_is_cut_short_and_the_page_still_answers(watch, tmp_path):
    flood = "server.py", "time.sleep(0.005)", "print(random.choices('abcdefgh', k=9))"
    run = watch("cluster", plain(tmp_path, "lab6", flood), count=1)
    run.shows("rows", "more output than the page shows")
    before = run.do("view", version=0)["version"]
    pass_time(2)
    assert len(run.do("view", version=before)["rows"]) < 300_000
    run.do("press", button="kill", lane="server 0")
    run.shows("rows", "killed")


def test_true_from_a_leader_without_a_majority_breaks_r2(watch, tmp_path):
    at_once = "server.py", "return self.commit_index >= index and", "return"
    # No other server stands for election, so a late heartbeat cannot depose server 0.
    only_0 = "election.py", "0.15, 0.3", "*((0.15, 0.3) if sys.argv[1] == '0' else (600, 601))"
    run = watch("cluster", plain(tmp_path, "lab6b", at_once, only_0))
    run.shows("state", "follows.*follows")
    run.do("cut", one="server 0")
    run.client(0).send("setval river Volga")
    run.shows("findings", "R2 of lab 6b is broken: server 0 has returned True for .*river=Volga")


def test_lab_6c_keeps_a_swap_over_restarts_and_breaks_no_rule(watch, tmp_path):
    run = watch("cluster", plain(tmp_path, "lab6c"))
    take = {"key": "lock", "expected": "", "value": "Ada", "client_id": "7", "sequence": "1"}

    def answers(method, wanted, **fields):
        wait_until(lambda: wanted in run.send(run.leader()[0], method, **fields))

    answers("CompareAndSet", "swapped=True", **take)
    for button, number in itertools.product(["kill", "restart"], range(3)):
        run.do("press", button=button, lane=f"server {number}")
    answers("GetVal", "'Ada' confirmed=True", key="lock")
    answers("CompareAndSet", "swapped=True", **take)
    pass_time(1)
    assert not run.text("findings")


def test_a_write_with_an_old_sequence_may_get_success_and_change_nothing(watch, tmp_path):
    agrees = "server.py", "== sequence else None", "== sequence else True"
    append = "            index, entry.term ="
    no_entry = "server.py", append, f"            if entry.key == 'd': return True\n{append}"
    run = watch("cluster", plain(tmp_path, "lab6c", agrees, no_entry))
    for key, sequence in ("b", 2), ("a", 1), ("c", 2), ("d", 1), ("e", 0):
        run.write(key, "x", client_id=7, sequence=sequence)
    pass_time(5)  # From then on the followers must show what is committed.
    for key, number in itertools.product("acde", range(3)):
        assert "success=False" in run.send(f"server {number}", "GetVal", key=key)
    pass_time(1)
    assert not run.text("findings")
    assert "no AppendEntries shows" not in run.text("verdict")


@pytest.mark.parametrize(
    "place",
    [
        "rules.raft_store:Store.judge_writes",
        "rules.raft_order:Order.notes",
        "watching.raft_state:Servers.logs",
        "launcher.live.timeline:Timeline.add",
        "launcher.live.chord_state:Ring._follow",
    ],
)
def test_an_exception_in_a_judge_stops_only_the_judging_and_the_page_says_so(
    watch, tmp_path, place
):
    module, method = place.split(":")
    code = f"import labtools.{module} as module; module.{method} = lambda *_: 1 / 0"
    code += "; import runpy; runpy.run_module('labtools', run_name='__main__')"
    what, lab = ("ring", "lab5") if "chord" in place else ("cluster", "lab6c")
    run = watch(what, plain(tmp_path, lab), count=2, entry=("-c", code))
    run.shows("verdict", "Judging has stopped.*ZeroDivisionError")
    assert "Nothing found" not in run.text("verdict")
    assert "Judging has stopped" in run.do("save")["html"]
    wait_until(lambda: "ZeroDivisionError" in run.script.transcript())
    if what == "ring":
        run.shows("heads", "node 26")
    else:
        wait_until(lambda: "True" in run.send("server 0", "SetVal", key="a", value="x"))


def test_a_confirmed_read_of_a_deposed_leader_breaks_lab_6c(watch, tmp_path):
    unasked = "server.py", "and self.confirm()", "or True"
    run = watch("cluster", plain(tmp_path, "lab6c", unasked))
    old, _ = run.leader()
    run.do("cut", one=old)
    other = f"server {(int(old[-1]) + 1) % 3}"
    write = {"key": "river", "value": "Volga", "client_id": "7", "sequence": "1"}
    wait_until(lambda: "True" in run.send(other, "SetVal", **write))
    run.send(old, "GetVal", key="river")
    run.shows("findings", f"of lab 6c is broken: .* GetVal.* at {old}.* must be .* left by")


def test_a_candidate_that_forgets_its_own_vote_breaks_r4(watch, tmp_path):
    forgets = "server.py", "self.vote_for(self.id)", "self.voted_for = None; self.reset_timer()"
    # A leader would end the elections, perhaps before two candidates have shared a term.
    never_wins = "server.py", "len(addresses) // 2 + 1", "len(addresses) + 1"
    run = watch("cluster", plain(tmp_path, "lab6", forgets, never_wins))
    run.do("delay", amount=200)
    run.shows("findings", "R4 of lab 6 is broken: .* has asked for votes, and then has voted")


@pytest.mark.parametrize("lab", ["lab6b", None], ids=["plain", "full"])
def test_a_right_cluster_breaks_no_rule_whatever_is_done_to_it(watch, tmp_path, lab):
    folder = plain(tmp_path, lab) if lab else None
    run = watch("cluster", folder)
    run.shows("state", "follows.*follows")
    run.write("river", "Volga")
    run.shows("state", "river Volga")
    _, term = run.leader()
    run.do("delay", amount=300)
    run.do("lose", amount=20)
    for lane in ("server 0", "server 1"):
        pass_time(1.5)
        run.do("press", button="kill", lane=lane)
        run.do("press", button="restart", lane=lane)
    pass_time(1.5)
    run.do("heal")
    run.leader(above=term)
    for lane in ("server 0", "server 1", "server 2"):
        run.send(lane, "GetVal", key="river")
    pass_time(1)
    assert not run.text("findings")


def test_a_follower_shows_an_entry_that_it_knows_to_be_committed_as_solid(watch, tmp_path):
    run = watch("cluster", plain(tmp_path, "lab6b"))
    run.write("river", "Don")
    solid = r'class="box solid"[^>]*>term \d+\nriver Don'
    wait_until(lambda: len(re.findall(solid, run.do("view")["parts"]["state"])) == 3)


def test_candidates_without_a_majority_are_called_a_split_vote(watch, tmp_path):
    run = watch("cluster", plain(tmp_path, "lab6"))
    run.leader()
    run.do("cut")
    run.shows("verdict", r"Split vote in term \d+: a leader needs 2 of 3 votes")
    run.do("heal")
    wait_until(lambda: "Split vote" not in run.text("verdict"))


def test_a_vote_for_an_older_log_breaks_r10(watch, tmp_path):
    blind = "server.py", "(request.last_log_term, request.last_log_index) < own", "False"
    run = watch("cluster", plain(tmp_path, "lab6b", blind))
    run.write("river", "Don")
    old = "server 1" if run.leader()[0] == "server 0" else "server 0"
    run.do("cut", one=old)
    # Its term must be far ahead, or its peer has voted for itself when a late request arrives.
    run.shows("state", rf"{old} candidate term [2-9]\d")
    run.write("river", "Volga")
    run.shows("state", rf"{old} commit index \d+ (term \d+ (\(no write\) |river Don ))*\?")
    run.do("press", button="kill", lane=run.leader()[0])
    run.do("delay", amount=400)  # No election ends, so its log stays old.
    run.do("heal", fault=f"no calls to or from {old}")
    run.shows("findings", f"R10 of lab 6b is broken: .* has voted for {old}, whose log ends")


def test_a_log_that_is_not_truncated_breaks_r9_and_its_stale_value_r5(watch, tmp_path):
    keeps = "server.py", " or self.log[index].term != entry.term", ""
    run = watch("cluster", plain(tmp_path, "lab6b", keeps, KEEPS_ITS_LEADER))
    run.write("river", "Don")
    old, term = run.leader()
    run.do("cut", one=old)
    assert "False" in run.send(old, "SetVal", key="river", value="Oka")
    run.leader(above=term)
    run.do("heal")
    run.shows("findings", f"R9 of lab 6b is broken: {old} has returned True")
    wait_until(lambda: "Oka" in run.send(old, "GetVal", key="river"))
    run.shows("findings", f"R5 of lab 6b is broken: {old} has answered Oka")


def test_a_read_may_be_stale_until_the_server_has_known_of_the_commit_for_3_s(watch, tmp_path):
    deaf = "server.py", "if entry.key:", "if entry.key and self.id:"
    run = watch("cluster", plain(tmp_path, "lab6b", deaf))
    run.do("cut", one="server 0")
    run.write("река", "Волга")
    pass_time(4)
    assert "False" in run.send("server 0", "GetVal", key="река")
    pass_time(1)
    assert not run.text("findings")
    run.do("heal")
    found = wait_until(lambda: run.send("server 0", "GetVal", key="река") and run.text("findings"))
    assert "R5 of lab 6b is broken: server 0 has answered no value for река" in found


def test_the_page_says_when_no_leader_comes(watch, tmp_path):
    run = watch("cluster", plain(tmp_path, "lab6", (*VOTES_TWICE[:2], "False")), count=2)
    run.shows("verdict", r"No leader has kept a majority for \d+ s \(new terms: [1-9]")
    assert "Nothing found" not in run.text("verdict")


def test_the_threads_of_delayed_calls_end_with_them(watch, tmp_path):
    run = watch("cluster", plain(tmp_path, "lab6"))
    run.shows("state", "follows.*follows")
    threads = psutil.Process(run.script.pid).num_threads
    before = threads()
    run.do("delay", amount=3000)
    wait_until(lambda: threads() > before + 60)
    run.do("heal")
    wait_until(lambda: threads() < before + 30)


def test_the_library_works_with_a_watched_cluster(watch):
    run = watch("cluster", None)
    run.shows("state", "follows.*follows")
    addresses = (f"127.0.0.1:{run.port + number}" for number in range(3))
    with raft_client.Client(*addresses, timeout=30) as cluster:
        cluster.set("city", "Kazan")
        steps = ("Kazan", "Perm"), ("Kazan", "Tver"), ("Perm", None), (None, "")
        swapped = [cluster.compare_and_set("city", old, new) for old, new in steps]
        assert swapped == [1, 0, 1, 1]
        assert cluster.list() == {"city": ""}
        assert [cluster.delete("city"), cluster.delete("city")] == [True, False]
        wait_until(lambda: all(server.is_caught_up for server in cluster.status()))
    run.shows("rows", "Delete")
    assert not run.text("findings")
