"""Clusters of real programs: each learns its peers' addresses, and the relays see all messages."""

import pytest

from labtools.author import Cluster, Datagram, Failed, Segment, wait

# It greets each peer on a typed line, and answers a greeting at the address that it came from.
GREETS = """
import socket, sys, threading
me, rows = int(sys.argv[1]), [line.split() for line in open("peers.txt")]
peers = [(host, int(port)) for _, host, port in rows]
print("starts", open("starts", "a").write("."), len(open("starts").read()))
sock = socket.socket(type=socket.SOCK_DGRAM)
sock.bind(peers[me])
def listen():
    while True:
        data, source = sock.recvfrom(99)
        print(data.decode(), "from", peers.index(source))
        if data == b"hello":
            sock.sendto(b"welcome", source)
threading.Thread(target=listen).start()
for line in sys.stdin:
    sock.sendto(b"hello", peers[int(line)])
"""
CONNECTS = """
import socket, sys
server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
if sys.argv[2].endswith(sys.argv[1]):
    print(server.accept()[0].recv(99).decode())
else:
    input()
    socket.create_connection(sys.argv[2].split(",")[1].split(":")).sendall(b"hello")
"""


@pytest.fixture
def scene(scene):
    scene.scripts.update(udp="udp.py", tcp="tcp.py")
    scene.command_lines = {"udp": "udp.py ID", "tcp": "tcp.py PORT PEERS"}
    (scene.folder / "udp.py").write_text(GREETS)
    (scene.folder / "tcp.py").write_text(CONNECTS)
    return scene


@pytest.mark.slow
def test_udp_peers_know_each_other_by_their_addresses_and_meet_the_faults(scene):
    nodes = Cluster(scene, "udp", 3, "udp", config="peers.txt")
    cut = scene.network.cut("udp 0", "udp 1")
    nodes[0].type("1")
    nodes[0].ask("2", "welcome from 2", "an answer")
    nodes[2].expect("hello from 0")
    wait(lambda: cut.caught, timeout=20)
    datagrams = scene.history.of(Datagram)
    seen = {(datagram.sender, datagram.receiver, datagram.lost) for datagram in datagrams}
    assert seen == {("udp 0", "udp 1", True), ("udp 0", "udp 2", False), ("udp 2", "udp 0", False)}


@pytest.mark.slow
def test_a_program_that_is_started_again_has_its_files_and_its_links(scene):
    nodes = Cluster(scene, "udp", 2, "udp", config="peers.txt")
    nodes[1].kill()
    nodes.start(1)
    assert [node.expect(r"starts 1 (\d)")[1] for node in nodes] == ["1", "2"]
    assert nodes[0].ask("1", r"welcome from (\d)", "an answer")[1] == "1"
    assert scene.tried[3:5] == ["kill udp 1", "restart udp 1"]


@pytest.mark.slow
def test_a_lab_says_how_a_line_of_the_configuration_looks(scene):
    line = "node{id}={host}:{port}"
    with pytest.raises(Failed):  # These programs read another format.
        Cluster(scene, "udp", 1, "udp", config="peers.txt", config_line=line, ports=[15000])
    (written,) = scene.sandbox.home.glob("*/peers.txt")
    assert written.read_text() == "node0=127.0.0.1:15000\n"


@pytest.mark.slow
def test_tcp_peers_get_their_addresses_as_an_argument(scene):
    nodes = Cluster(scene, "tcp", 2, "tcp")
    nodes[0].type("")
    nodes[1].expect("hello")
    (segment,) = scene.history.of(Segment)
    assert (segment.sender, segment.receiver, segment.data) == ("tcp 0", "tcp 1", b"hello")


@pytest.mark.slow
def test_a_program_that_does_not_listen_fails_the_check_without_an_excuse(scene):
    (scene.folder / "tcp.py").write_text("print('no port for me')")
    with pytest.raises(Failed) as raised:
        Cluster(scene, "tcp", 1, "tcp")
    assert "no port for me" in raised.value.seen and not raised.value.excusable


def test_an_unknown_protocol_is_named(scene):
    with pytest.raises(ValueError, match="grpc, tcp, udp, not 'http'"):
        Cluster(scene, "tcp", 2, "http")


@pytest.mark.slow
def test_a_program_is_dead_before_the_chosen_message_arrives(scene):
    nodes = Cluster(scene, "udp", 3, "udp", config="peers.txt", down=[2])
    kill = nodes.kill_at(lambda datagram: datagram.data == b"welcome", "a welcome")
    nodes[0].ask("1", "welcome from 1", "an answer")
    assert not nodes[1].running and nodes.alive == [0] and len(kill.caught) == 1
    assert scene.tried[-1] == "kill udp 1"


def test_no_fault_is_folded_away_like_polling(scene):
    for _ in range(5):
        scene.network.isolate("a").lift()
    assert scene.tried.count("network: a is cut off") == 5


SAVES = """
import os, socket, sqlite3, sys
os.fsync(sys.stdout)  # A real sync of a pipe is an error.
os.fsync(fd=1)
database = sqlite3.connect(os.path.join(sys.argv[2], "db"), {options})
database.executescript("PRAGMA synchronous = FULL; CREATE TABLE IF NOT EXISTS starts (n)")
starts = database.execute("INSERT INTO starts VALUES (0)").lastrowid
database.commit()
print("start", starts, "sync", *database.execute("PRAGMA synchronous").fetchone())
socket.create_server(("127.0.0.1", int(sys.argv[1])), backlog=9).detach()
input()
"""


@pytest.mark.slow
@pytest.mark.parametrize("options", ["", "isolation_level=None", "autocommit=False"])
def test_a_data_folder_outlives_a_kill_and_waits_for_no_sync(scene, options):
    (scene.folder / "tcp.py").write_text(SAVES.format(options=options))
    scene.command_lines["tcp"] = "tcp.py PORT DATA"
    nodes = Cluster(scene, "tcp", 1, "tcp")
    nodes[0].kill()
    nodes.start(0)
    nodes[0].expect("start 2 sync 0")
    assert (nodes.data(0) / "db").is_file()
