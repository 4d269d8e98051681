"""Real servers of lab 6 whose addresses lead to the wrong process, or to none."""

import contextlib
import re
import sys
import textwrap

import pytest

from labtools.catalog import ROOT
from labtools.common.ports import free_port
from labtools.common.waiting import pass_time, wait_until
from tests.lab06.cluster import (
    ASSIGNED,
    CLIENT,
    LONG,
    SERVER,
    Cluster,
    command_of,
    messages,
    rpc,
    wait_for_followers,
)
from tests.lab06.fake_peers import FakePeer, Surrounded
from tests.lab06.test_operators import await_catch_up, fill, has, stop
from tests.support.namespaces import with_file
from tests.support.plain import compiled


class Apart(Cluster):
    """Servers that the test starts, each with a config.conf of its own; `ports` are the usual."""

    def __init__(self, spawn, folder, ports, timeouts=LONG):
        self.spawn, self.folder, self.ports = spawn, folder, ports
        self.timeouts = timeouts
        self.servers = [None] * len(ports)
        folder.mkdir(exist_ok=True)

    def start(self, n, ports=None, script=SERVER):
        folder = self.folder / str(n)
        folder.mkdir(exist_ok=True)
        lines = [f"{member} 127.0.0.1 {port}\n" for member, port in enumerate(ports or self.ports)]
        (folder / "config.conf").write_text("".join(lines))
        command = command_of(script, self.timeouts)
        self.servers[n] = self.spawn(*command, n, cwd=folder)
        self.servers[n].expect("The server starts")
        return self.servers[n]


@pytest.fixture
def ports():
    return [free_port() for _ in range(3)]


@pytest.fixture
def apart(spawn, tmp_path, ports):
    return Apart(spawn, tmp_path, ports)


def test_a_call_for_another_process_changes_nothing(apart):
    server = apart.start(0)
    process = apart.call(0, "Status", messages.StatusRequest()).process
    for addressee in b"1:0", f"0:{process + 1:x}".encode():
        for method, request in {
            "RequestVote": messages.RequestVoteRequest(term=9999, candidate_id=1),
            "AppendEntries": messages.AppendEntriesRequest(term=9999, leader_id=1),
            "InstallSnapshot": messages.InstallSnapshotRequest(term=9999, leader_id=1),
            "SendPart": messages.Part(term=9999, leader_id=1),
            "SetVal": messages.SetValRequest(key="a", forwarded=True),
            "GetVal": messages.GetValRequest(key="a"),
        }.items():
            request.addressee = addressee
            assert apart.call(0, method, request) is None, method
    own = f"0:{process:x}".encode()
    request = messages.RequestVoteRequest(term=5000, candidate_id=1, addressee=own)
    reply = apart.call(0, "RequestVote", request)
    assert (reply.term, reply.sender) == (5000, own)
    assert server.err == ""


def test_two_of_five_are_no_majority_although_one_gets_the_calls_for_three(start, relay):
    cluster = start(5, relay=relay)
    leader, (heir, *others) = cluster.roles()
    stop(cluster, *others)
    for other in others:
        cluster.relays[leader, other].server = cluster.address(heir)
    cluster.servers[leader].expect_err(f"but server {heir} answers there")
    assert not cluster.setval(leader, "key", "value")


def test_servers_find_each_other_after_two_have_swapped_their_ip_addresses(
    network, spawn, tmp_path
):
    """gRPC does not look a name up again while a server answers at its old IP address."""
    host = network.host()
    hosts_file, switch = tmp_path / "hosts", tmp_path / "nsswitch.conf"
    switch.write_text("hosts: files\n")
    mounts = [*with_file(hosts_file, "/etc/hosts"), *with_file(switch, "/etc/nsswitch.conf")]
    options = {"cwd": tmp_path, "interpreter": [*host.enter, *mounts, sys.executable]}
    (tmp_path / "config.conf").write_text("".join(f"{n} raft{n} 50000\n" for n in range(3)))

    def hosts_text(ips):
        return "".join(f"127.0.0.{ip} raft{n}\n" for n, ip in ips.items())

    def publish(ips):
        hosts_file.write_text(hosts_text(ips))

    publish({n: 10 + n for n in range(3)})
    servers = [spawn(SERVER, n, **options) for n in range(3)]
    leader = wait_for_followers(servers)
    first, second = {0, 1, 2} - {leader}
    servers[first].kill()
    servers[second].kill()
    swapped = {leader: 10 + leader, first: 10 + second, second: 10 + first}
    # The two listen at their new addresses before the old leader can look these up.
    (tmp_path / "new hosts").write_text(hosts_text(swapped))
    new_hosts = with_file(tmp_path / "new hosts", "/etc/hosts")
    interpreter = [*host.enter, *mounts, *new_hosts, sys.executable]
    for n in first, second:
        servers[n] = spawn(SERVER, n, cwd=tmp_path, interpreter=interpreter)
        servers[n].expect("The server starts")
    pass_time(1)  # The old leader reconnects to the IP addresses that it knows.
    publish(swapped)

    def is_fine():
        commands = "-c", f"connect raft{leader}:50000", "-c", "setval a b", "-c", "status"
        return spawn(CLIENT, *commands, **options).wait() == 0

    wait_until(is_fine, "a write, and a good status")


def test_a_server_that_cannot_be_called_leads_until_the_others_can(spawn, tmp_path, ports):
    apart = Apart(spawn, tmp_path, ports, timeouts=ASSIGNED)
    expected_port = apart.ports[2]
    own_ports = [*apart.ports[:2], free_port()]
    uncallable = apart.start(2, own_ports)
    apart.start(0)
    apart.ports = own_ports
    apart.write("first", "1", through=[2])
    apart.start(1, [*own_ports[:2], expected_port])
    for member in 0, 1:
        apart.write("second", "2", through=[member])
        apart.servers[member].expect_err(f"cannot be called at 127.0.0.1:{expected_port}")
        uncallable.expect_err(
            f"server {member} at .* cannot call this server at .*:{expected_port}"
        )
    wait_until(lambda: apart.value(1, "first") == "1", "the first write at server 1")
    assert [len(server.err.splitlines()) for server in apart.servers] == [1, 1, 2]


@pytest.fixture
def other(apart, spawn, tmp_path):
    """Another cluster, whose server 2 has the port that `apart` names for its own server 2."""
    return Apart(spawn, tmp_path / "other", [free_port(), free_port(), apart.ports[2]])


@pytest.mark.parametrize("their_others", ["0 1", "0", "1"])
def test_two_clusters_that_share_a_port_do_not_mix(apart, other, their_others):
    their_members = [*map(int, their_others.split()), 2]
    for member in their_members:
        other.start(member)
    other.write("city", "theirs", through=[2])
    ours = [apart.start(member) for member in (0, 1)]
    apart.write("city", "ours", through=[0, 1])
    for server in ours:
        server.expect_err(f"ignoring server 2 at 127.0.0.1:{apart.ports[2]}, .* another cluster")
    stop(other, *their_members[:-1])  # Now nothing shows that their server 2 is foreign.
    apart.write("city", "still ours", through=[0, 1])
    pass_time(2.5)  # two more checks
    assert other.value(2, "city") == "theirs"
    # A server that starts a second before its partner first gives the warning of the next test.
    one_way = "(.* server 2 at .* cannot call this server .*\n)?"
    of_leader = "(.* going on without server 2, .*\n)*"
    for server in ours:
        assert re.fullmatch(f"{one_way}{of_leader}.* ignoring server 2 .*\n{of_leader}", server.err)


def test_a_foreign_server_passes_for_a_peer_until_another_id_runs_in_both_clusters(apart, other):
    other.start(1)
    other.start(2)
    other.write("city", "theirs", through=[2])
    early = apart.start(0)
    early.expect_err(f"server 2 at .* cannot call this server at 127.0.0.1:{other.ports[0]}")
    assert "another cluster" not in early.err
    apart.start(1)
    early.expect_err("ignoring server 2 at .* another cluster")
    apart.write("city", "ours", through=[0, 1])
    assert other.value(2, "city") == "theirs"


@pytest.mark.parametrize("own_ip, warns", [("127.0.1.1", True), ("0.0.0.0", False)])
def test_a_server_warns_if_its_name_means_the_loopback_and_its_peers_are_elsewhere(
    network, spawn, tmp_path, own_ip, warns
):
    here, there = network.host(), network.host()
    (tmp_path / "hosts").write_text(f"{own_ip} here\n{there.address} there\n")
    (tmp_path / "config.conf").write_text("0 here 50000\n1 there 50000\n")
    interpreter = [*here.enter, *with_file(tmp_path / "hosts", "/etc/hosts"), sys.executable]
    server = spawn(SERVER, 0, cwd=tmp_path, interpreter=interpreter)
    server.expect("I am a candidate. Term: 3")
    assert ("only on the loopback (here is 127.0.1.1 here)" in server.err) == warns


def test_a_plain_peer_counts_although_it_cannot_answer_the_checks(spawn, tmp_path, ports):
    apart = Apart(spawn, tmp_path, ports, timeouts=ASSIGNED)
    script = compiled("6b", tmp_path) / "server.py"
    full = apart.start(0)
    plain = apart.start(1, script=script)
    apart.write("city", "Kazan", through=[0])
    plain.kill()
    apart.start(1, script=script)
    apart.write("city", "Perm", through=[0])
    assert full.err == ""


def test_a_peer_that_fails_every_call_beyond_the_assignment_counts(spawn, tmp_path, monkeypatch):
    """The grader's fake peers do so."""

    def decline(peer, request, context):
        context.abort(rpc.grpc.StatusCode.UNAVAILABLE, "no answer to this call")

    monkeypatch.setattr(FakePeer, "Status", decline)
    with contextlib.ExitStack() as stack:
        assert Surrounded(spawn, tmp_path, stack).lead()


def test_the_manual_s_steps_move_the_data_to_a_cluster_of_another_size(start, spawn, tmp_path):
    section = (ROOT / "docs/labs/raft.md").read_text("utf-8").partition("### Another size")[2]
    save, load = re.findall(r"(?m)(?:^ {7}.*\n)+", section.partition("\n## ")[0])

    def run(program, cluster):
        source = textwrap.dedent(program).replace("50000", str(cluster.ports[0]))
        path = f"import sys; sys.path.append({str(ROOT / 'lab06_raft')!r})\n"
        (tmp_path / "step.py").write_text(path + source)
        step = spawn(tmp_path / "step.py", cwd=tmp_path)
        assert step.wait() == 0
        return step.out

    values = {"city": "Казань", "a key": "two\nlines", "empty": "", "large": "x" * 500_000}
    three = start(3, "--data-dir", "data")
    fill(three, values)
    run(save, three)
    stop(three, 0, 1, 2)
    (tmp_path / "new").mkdir()
    five = Cluster(spawn, tmp_path / "new", 5, "--data-dir", "data", timeouts=LONG)
    assert run(load, five) == "True\n"
    await_catch_up(five)
    stop(five, 0, 1)
    assert has(five, values)
