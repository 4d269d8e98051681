"""Lab 6 with host names that are slow to resolve, that vanish, or that get another IP address."""

import asyncio

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import pass_time, wait_until
from tests.lab06.cluster import CLIENT, SERVER, messages, rpc, services, wait_for_followers
from tests.support.harness import load
from tests.support.machine import needs_ipv6

pytestmark = pytest.mark.slow

links = load(ROOT / "lab06_raft/network/link.py")
grpc = rpc.grpc


class Answering(services.RaftServicer):
    async def Status(self, request, context):
        return messages.StatusReply(id=7)


def run(scene, host="127.0.0.1"):
    """Give a scene a link to the name peer.test, at the port of a server on this host."""

    async def serve_and_play():
        server = grpc.aio.server()
        services.add_RaftServicer_to_server(Answering(), server)
        port = server.add_insecure_port(f"{host}:0")
        await server.start()
        link = links.Link(f"peer.test:{port}")
        try:
            await scene(link)
        finally:
            await link.reopen()
            await server.stop(None)

    asyncio.run(asyncio.wait_for(serve_and_play(), 20))


async def outcome(call, timeout=20.0) -> str:
    """Return the name of the failure with which a call of a link ends."""
    try:
        await call("Status", messages.StatusRequest(), timeout)
    except links.CallFailed as error:
        return error.failure.name
    return "OK"


async def until_answered(link):
    while await outcome(link.call) != "OK":
        await asyncio.sleep(0.05)


def test_a_name_that_hangs_is_asked_for_once_and_its_late_answer_counts(names):
    async def scene(link):
        for _ in range(30):
            assert await outcome(link.call, 0.05) == "TIMED_OUT"
        names.ips["peer.test"] = ["127.0.0.1"]
        names.answer()
        assert await outcome(link.call) == "OK"

    run(scene)
    assert names.asked == ["peer.test"]


def test_a_peer_that_is_back_does_not_wait_for_the_look_up_that_hangs(names):
    async def scene(link):
        await outcome(link.call, 0.05)
        wait_until(lambda: names.asked, "a look-up")
        names.ips["peer.test"] = ["127.0.0.1"]
        assert await outcome(link.call_anew) == "OK"

    run(scene)


def test_calls_back_add_only_one_look_up_to_the_one_that_hangs(names):
    async def scene(link):
        await asyncio.gather(*(outcome(link.call_anew, 0.05) for _ in range(10)))

    run(scene)
    assert len(names.asked) == 2


@pytest.mark.parametrize("later", [{}, {"peer.test": []}], ids=["hangs", "fails"])
def test_the_known_ip_address_serves_while_the_name_does_not_resolve(names, later):
    async def scene(link):
        assert await outcome(link.call) == "OK"
        names.ips = later
        await outcome(link.call_anew, 0.05)
        assert await outcome(link.call) == "OK"
        await link.reopen()
        assert await outcome(link.call) == "OK"

    names.ips["peer.test"] = ["127.0.0.1"]
    run(scene)


@needs_ipv6
def test_a_call_back_is_slow_and_not_refused_while_the_new_ip_address_is_looked_up(names):
    """A refusal would be reported as a firewall."""

    async def scene(link):
        assert await outcome(link.call) == "REFUSED"
        names.ips = {}
        assert await outcome(link.call_anew, 0.5) == "TIMED_OUT"

    names.ips["peer.test"] = ["::1"]
    run(scene)


@needs_ipv6
def test_the_late_answer_to_an_older_look_up_does_not_replace_a_newer_one(names):
    async def scene(link):
        await outcome(link.call, 0.05)
        wait_until(lambda: names.asked, "a look-up")
        names.ips["peer.test"] = ["127.0.0.1"]
        assert await outcome(link.call_anew) == "OK"
        names.ips["peer.test"] = ["::1"]
        names.answer()
        assert await link._resolver.wait(20)
        assert await outcome(link.call) == "OK"

    run(scene)


def test_an_abandoned_ip_address_is_not_used_again_for_a_name_that_is_gone(names):
    async def scene(link):
        assert await outcome(link.call) == "OK"
        names.ips["peer.test"] = []
        await link.abandon()
        assert await outcome(link.call) == "UNREACHABLE"

    names.ips["peer.test"] = ["127.0.0.1"]
    run(scene)


@needs_ipv6
@pytest.mark.parametrize("host", ["127.0.0.1", "[::1]"])
def test_a_name_with_both_kinds_of_address_leads_to_the_one_that_answers(names, host):
    async def scene(link):
        assert await outcome(link.call) == "OK"

    names.ips["peer.test"] = ["::1", "127.0.0.1"]
    run(scene, host)


@needs_ipv6
def test_a_failed_call_has_the_name_looked_up_again(names):
    async def scene(link):
        assert await outcome(link.call) == "REFUSED"
        names.ips["peer.test"] = ["127.0.0.1"]
        await until_answered(link)

    names.ips["peer.test"] = ["::1"]
    run(scene)


def ips_of(members):
    return {f"raft{member}": f"127.0.0.{10 + member}" for member in members}


def on_disk(member):
    """Without a disk, a restarted server would wait for a dead one whose name is gone."""
    return member, "--data-dir", f"data{member}"


def start_with_names(count, name_server, spawn, options):
    lines = (f"{n} raft{n} 50000\n" for n in range(count))
    (options["cwd"] / "config.conf").write_text("".join(lines))
    name_server.publish(ips_of(range(count)))
    return [spawn(SERVER, *on_disk(n), **options) for n in range(count)]


def test_three_of_five_go_on_although_the_names_of_the_dead_ones_hang(name_server, spawn, tmp_path):
    options = {"cwd": tmp_path, "interpreter": name_server.interpreter}
    servers = start_with_names(5, name_server, spawn, options)
    leader = wait_for_followers(servers)
    dead = [n for n in range(5) if n != leader][:2]
    alive = [n for n in range(5) if n not in dead]
    name_server.publish(ips_of(alive))
    for n in dead:
        servers[n].kill()
    wait_until(name_server.count_look_ups, "a look-up")
    pass_time(6)
    commands = "-c", f"connect raft{leader}:50000", "-c", "setval a b"
    wait_until(lambda: spawn(CLIENT, *commands, **options).wait() == 0, "a write")
    assert name_server.count_look_ups() <= len(alive) * len(dead)
    assert [servers[n].err for n in alive] == ["", "", ""]


def test_a_server_at_a_dead_one_s_old_ip_address_causes_no_warning(name_server, spawn, tmp_path):
    options = {"cwd": tmp_path, "interpreter": name_server.interpreter}
    servers = start_with_names(3, name_server, spawn, options)
    leader = wait_for_followers(servers)
    dead, heir = {0, 1, 2} - {leader}
    servers[dead].kill()
    servers[heir].kill()
    name_server.publish(ips_of([leader]) | {f"raft{heir}": f"127.0.0.{10 + dead}"})
    servers[heir] = spawn(SERVER, *on_disk(heir), **options)
    commands = "-c", f"connect raft{heir}:50000", "-c", "setval a b"
    wait_until(lambda: spawn(CLIENT, *commands, **options).wait() == 0, "a write")
    pass_time(3)  # A warning needs two checks, a second apart.
    assert servers[leader].err == servers[heir].err == ""
