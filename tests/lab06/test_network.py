"""Lab 6 on a network of several hosts: slow links, machines that vanish, forgotten connections."""

import re
from functools import partial

import pytest

from labtools.common.waiting import pass_time, wait_until
from tests.lab06.cluster import ASSIGNED, CLIENT, LONG, Cluster, command_of

PORT = 50000


class Distributed(Cluster):
    """A cluster with a host for each server."""

    def __init__(self, spawn, folder, network, size, timeouts=LONG):
        self.hosts = [network.host() for _ in range(size)]
        super().__init__(spawn, folder, size, timeouts=timeouts)

    def _config(self, n, relay):
        return "".join(f"{i} {host.address} {PORT}\n" for i, host in enumerate(self.hosts))

    def address(self, n):
        return self.hosts[n].address, PORT

    def client(self, n):
        return self.spawn(CLIENT, host=self.hosts[n])

    def start(self, n):
        command = command_of(self.script, self.timeouts)
        self.servers[n] = self.spawn(*command, n, cwd=self.folders[n], host=self.hosts[n])
        return self.servers[n]


@pytest.fixture
def start_on_hosts(spawn, tmp_path, network):
    return partial(Distributed, spawn, tmp_path, network)


def write(cluster, n, key, value):
    return cluster.ask(n, f"setval {key} {value}") == ["True"]


def test_a_large_value_crosses_a_slow_link_once(start_on_hosts):
    cluster = start_on_hosts(3, timeouts=ASSIGNED)
    for host in cluster.hosts:
        limit = "tbf rate 16mbit burst 16kb latency 400ms"
        host.run("tc", "qdisc", "add", "dev", "eth0", "root", *limit.split())

    def sent(host):
        return int(re.search(r"TX:.*\n\s*(\d+)", host.ip("-s link show eth0"))[1])

    def is_quiet(host):
        before = sent(host)
        pass_time(0.3)
        return sent(host) - before < 20_000  # heartbeats only

    def scene():
        leader = cluster.leader()
        # A try that an election has ended may have left a value that a follower has yet to get.
        wait_until(lambda: is_quiet(cluster.hosts[leader]), "the values of before to be there")
        before = sent(cluster.hosts[leader])
        assert write(cluster, leader, "large", "x" * 900_000)
        assert sent(cluster.hosts[leader]) - before < 2_500_000  # two copies are 1,800,000

    cluster.settled(scene)


def test_a_leader_whose_machine_vanishes_is_replaced_and_follows_when_it_is_back(start_on_hosts):
    cluster = start_on_hosts(3, timeouts=ASSIGNED)
    cluster.followers()
    old = cluster.leader()
    cluster.hosts[old].vanish()
    new = cluster.leader(other_than=old)
    wait_until(lambda: write(cluster, new, "k", "1"), "a write without it")
    cluster.hosts[old].reappear()
    wait_until(lambda: cluster.ask(old, "getval k") == ["1"], "the value there")


def test_connections_that_a_firewall_has_forgotten_are_made_anew(start_on_hosts, network):
    cluster = start_on_hosts(3)
    cluster.followers()
    wait_until(lambda: write(cluster, cluster.leader(), "k", "1"), "a write before")
    network.forget_connections()
    wait_until(lambda: write(cluster, cluster.leader(), "k", "2"), "a write after")
    for n in range(3):
        wait_until(lambda n=n: cluster.ask(n, "getval k") == ["2"], "the value everywhere")
