"""rpc.py, in labs 4 to 6: dead connections are replaced, and a taken port is an error."""

import contextlib
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import grpc
import pytest

from labtools.catalog import ROOT
from labtools.common.ports import free_port
from labtools.common.waiting import pass_time, wait_until
from tests.support.harness import load
from tests.support.relays import TcpRelay, turn_away

rpc = load(ROOT / "lab04_grpc/network/rpc.py")
contact = load(ROOT / "lab05_chord/network/contact.py")
SERVER, CLIENT = "lab04_grpc/server.py", "lab04_grpc/client.py"
PORT = 5555

# --- Connections that die silently ---


@pytest.fixture
def hosts(network):
    """Return (client's host, server's host)."""
    return network.host(), network.host()


def connections(host):
    """Return the TCP connections that a host has from or to PORT."""
    ports = f"sport = :{PORT} or dport = :{PORT}"
    return host.run("ss", "-Htn", "state", "established", ports).splitlines()


def connected_client(near, far, spawn):
    """Start a server on one host and a client on another; return the client after an answer."""
    spawn(SERVER, PORT, "--host", "0.0.0.0", host=far).port()
    client = spawn(CLIENT, f"{far.address}:{PORT}", host=near)
    client.send("isprime 7")
    client.expect("7 is prime")
    return client


@pytest.mark.parametrize("idle", [False, True], ids=["in use", "idle"])
def test_a_dead_connection_is_replaced_and_fails_at_most_one_command(network, hosts, spawn, idle):
    near, far = hosts
    client = connected_client(near, far, spawn)
    network.forget_connections()
    if idle:
        wait_until(lambda: not connections(near), "the dead connection to be closed")
    else:
        client.send("isprime 9")
        client.expect("9 is not prime|unavailable|not answer")
    client.send("isprime 11")
    assert client.expect("11 is prime|unavailable|not answer")[0] == "11 is prime"


def test_a_machine_that_vanished_and_came_back_is_found_again(network, hosts, spawn):
    near, far = hosts
    client = connected_client(near, far, spawn)
    far.vanish()
    client.send("isprime 11")
    client.expect("unavailable|not answer")
    network.forget_connections()
    far.reappear()

    def answered():
        client.send("isprime 13")
        return client.expect("13 is prime|unavailable|not answer")[0] == "13 is prime"

    wait_until(answered, "an answer over a new connection")


def test_a_server_closes_the_connections_of_a_client_that_has_vanished(hosts, spawn):
    near, far = hosts
    connected_client(near, far, spawn)
    near.vanish()
    wait_until(lambda: not connections(far), "the connection to be closed")


@contextlib.contextmanager
def echo_server(port=0):
    """Run an echo server in this process, with the labs' options; yield its port."""
    handler = grpc.unary_unary_rpc_method_handler(lambda request, context: request)
    handlers = grpc.method_handlers_generic_handler("test.Echo", {"echo": handler})
    with ThreadPoolExecutor(2) as pool:
        server = grpc.server(pool, options=rpc.SERVER_OPTIONS)
        server.add_generic_rpc_handlers((handlers,))
        bound = rpc.bind(server, "127.0.0.1", port)
        server.start()
        yield bound
        server.stop(None).wait()


@pytest.mark.slow
def test_an_idle_connection_stays_open():
    states = []
    with echo_server() as port, rpc.open_channel(f"127.0.0.1:{port}") as channel:
        channel.unary_unary("/test.Echo/echo")(b"", timeout=20)
        channel.subscribe(states.append)
        wait_until(lambda: grpc.ChannelConnectivity.READY in states)
        pass_time(4.5 * rpc.KEEPALIVE_INTERVAL / 1000)
        assert states[-1] is grpc.ChannelConnectivity.READY


def test_a_large_message_on_a_slow_link_is_not_taken_for_silence(hosts, spawn):
    near, far = hosts
    for command in (
        "qdisc add dev eth0 root handle 1: htb default 1",
        "class add dev eth0 parent 1: classid 1:1 htb rate 1mbit quantum 65536",
    ):
        for host in hosts:
            host.run("tc", *command.split())
    for host in hosts:
        # A queue of half a second, as on a real link. The default one holds so many seconds of
        # data that a ping behind them may really time out.
        host.ip("link set eth0 gso_max_segs 1")
        host.run("tc", "qdisc", "add", "dev", "eth0", "parent", "1:1", "pfifo", "limit", "40")
    spawn(SERVER, PORT, "--host", "0.0.0.0", host=far).port()
    client = spawn(CLIENT, f"{far.address}:{PORT}", host=near)
    began = time.monotonic()
    client.send("reverse " + "ab" * 500_000)
    client.expect('^message: "(ba)+"$', timeout=60)
    assert time.monotonic() - began > 2 * (rpc.KEEPALIVE_INTERVAL + rpc.KEEPALIVE_TIMEOUT) / 1000


@pytest.mark.slow
def test_a_channel_keeps_trying_without_a_growing_back_off_until_its_server_is_back():
    port = free_port()
    with rpc.open_channel(f"127.0.0.1:{port}") as channel:
        answer = channel.unary_unary("/test.Echo/echo").future(b"here", wait_for_ready=True)
        turn_away(port, attempts=20)  # By then gRPC's own back-off would be two minutes.
        with echo_server(port):
            assert answer.result(20) == b"here"


def test_the_options_give_up_a_dead_connection_in_4_s_and_reconnect_in_100_ms():
    """gRPC's timers cannot run in virtual time. The tests above show that the options work."""
    ms = dict(rpc.CHANNEL_OPTIONS)
    assert ms["grpc.keepalive_time_ms"] + ms["grpc.keepalive_timeout_ms"] <= 4000
    assert ms["grpc.initial_reconnect_backoff_ms"] <= ms["grpc.max_reconnect_backoff_ms"] <= 100


@pytest.mark.slow
def test_each_channel_has_a_connection_of_its_own():
    """So a new channel leaves behind whatever was wrong with the old one."""
    with echo_server() as port, TcpRelay(port) as relay:
        address = f"127.0.0.1:{relay.port}"
        with rpc.open_channel(address) as old, rpc.open_channel(address) as new:
            for channel in (old, new):
                assert channel.unary_unary("/test.Echo/echo")(b"here", timeout=20) == b"here"
            assert relay.connections == 2


@pytest.mark.slow
def test_failed_attempts_to_connect_are_repeated_within_the_timeout():
    with (
        echo_server() as port,
        TcpRelay(port) as relay,
        rpc.open_channel(f"127.0.0.1:{relay.port}") as channel,
        ThreadPoolExecutor() as pool,
    ):
        relay.hold()
        echo = channel.unary_unary("/test.Echo/echo")
        patient = pool.submit(contact.insist, echo, b"here", 30)
        with pytest.raises(grpc.RpcError):
            contact.insist(echo, b"here", 2)
        wait_until(lambda: relay.connections > 1, "a second attempt")
        relay.release()
        assert patient.result() == b"here"


@pytest.mark.slow
def test_a_server_on_another_continent_is_reached():
    """One attempt to connect takes two round trips."""
    with (
        echo_server() as port,
        TcpRelay(port, delay=0.6) as relay,
        rpc.open_channel(f"127.0.0.1:{relay.port}") as channel,
    ):
        assert channel.unary_unary("/test.Echo/echo")(b"here", timeout=20) == b"here"


@pytest.mark.slow
def test_a_call_to_a_port_where_no_process_listens_is_not_repeated():
    with rpc.open_channel(f"127.0.0.1:{free_port()}") as channel:
        echo = mock.Mock(wraps=channel.unary_unary("/test.Echo/echo"))
        with pytest.raises(grpc.RpcError):
            contact.insist(echo, b"here", 20)
    assert echo.call_count == 1
