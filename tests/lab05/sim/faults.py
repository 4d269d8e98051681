"""The faults of a ring, one at a time."""

import functools

from tests.lab05.sim import chord


def join(ring):
    living = sum(process.alive for process in ring.started_nodes)
    if living < 2**ring.m:  # a node that comes back has a place
        ring.start_node()


def leave(ring):
    nodes = ring.nodes()
    if len(nodes) > 2:
        ring.stop_node(ring.random.choice(nodes))


def leave_together(ring):
    """Ctrl-C at neighbours in one moment, down to a single node that stays."""
    nodes = sorted(ring.nodes(), key=lambda process: process.rules.place.id)
    if len(nodes) > 1:
        first = ring.random.randrange(len(nodes))
        count = ring.random.randint(1, len(nodes) - 1)
        for process in (nodes + nodes)[first : first + count]:
            delay = ring.random.choice([0, 0.01, 0.1]) * ring.random.random()
            ring.sim.after(delay, functools.partial(ring.stop_node, process))


def join_and_leave(ring):
    """Ctrl-C at a node in the moment in which another one joins."""
    newcomer = ring.start_node()
    nodes = ring.nodes()
    until = ring.sim.now + 5
    while ring.sim.now < until and newcomer.rules.place.id < 0:
        ring.run(ring.sim.now + 0.002)
    if nodes and newcomer.rules.place.id >= 0:
        ring.stop_node(ring.random.choice(nodes))


def leave_and_crash(ring):
    """Kill -9 in the middle of leaving."""
    nodes = ring.nodes()
    if len(nodes) > 3:
        process = ring.random.choice(nodes)
        ring.stop_node(process)
        ring.run(ring.sim.now + ring.random.uniform(0, 0.1))
        if process.alive:
            process.kill()
        ring.run(ring.sim.now + 8)


def nothing(ring):
    pass


def crash_two(ring):
    """kill -9 one node or two, and give the ring time to heal."""
    if len(ring.nodes()) > 4:
        count = ring.random.randint(1, 2)
        for process in ring.random.sample(ring.nodes(paused=True), count):
            process.kill()
        ring.run(ring.sim.now + 8)


def hang(ring):
    """SIGSTOP a node, for long enough to be taken for dead or not."""
    nodes = ring.nodes()
    if len(nodes) > 3:
        process = ring.random.choice(nodes)
        process.paused = True
        ring.sim.after(ring.random.uniform(0.5, 6), process.resume)
        ring.run(ring.sim.now + 8)


def kill_registry(ring):
    if ring.registry.alive:
        ring.registry.kill()
        ring.sim.after(ring.random.uniform(0.1, 8), ring.start_registry)
        ring.run(ring.sim.now + 9)


def cut(ring):
    """Lose what a process of the ring sends to the others, or what it is sent, or both."""
    processes = [ring.registry, *ring.nodes(paused=True)]
    if len(processes) > 4:
        count = ring.random.choice([2, len(processes)])
        chosen, *others = ring.random.sample(processes, count)
        pairs = [(chosen.address, other.address) for other in others]
        back = [pair[::-1] for pair in pairs]
        pairs = ring.random.choice([pairs, back, pairs + back])
        for pair in pairs:
            ring.net.cut(*pair)
        ring.run(ring.sim.now + ring.random.choice([0.3, 2, 8]) * ring.random.random())
        for pair in pairs:
            ring.net.mend(*pair)
        ring.run(ring.sim.now + ring.random.choice([0, 8]))


def cut_off_registry(ring):
    """Lose what the registry is sent by all nodes of now, or by some in a row, or all both ways.

    Newcomers reach it all the same. In the meantime nodes leave, or are killed, even all of them.
    """
    nodes = sorted(ring.nodes(paused=True), key=lambda process: process.rules.place.id)
    if ring.copies_lost or not nodes:
        return
    count = ring.random.choice([len(nodes), ring.random.randint(1, len(nodes))])
    first = ring.random.randrange(len(nodes))
    nodes = (nodes + nodes)[first : first + count]
    pairs = [(process.address, ring.registry.address) for process in nodes]
    back = [pair[::-1] for pair in pairs]
    pairs += ring.random.choice([[], back])
    for pair in pairs:
        ring.net.cut(*pair)
    for _ in range(ring.random.randint(1, 4)):
        ring.run(ring.sim.now + ring.random.uniform(0, 5))
        ring.random.choice([join, leave, nothing])(ring)
    if ring.random.random() < 0.03:
        for process in ring.nodes(paused=True):
            process.kill()
    ring.run(ring.sim.now + ring.random.choice([0, 8]) * ring.random.random())
    for pair in pairs:
        ring.net.mend(*pair)
    ring.run(ring.sim.now + ring.random.choice([0, 8]))


def misdeliver(ring):
    """Cut off an owner and its second successor, which gets the owner's calls for the first."""
    nodes = ring.nodes()
    if len(nodes) > 4 and ring.is_whole():
        owner = ring.random.choice(nodes)
        first, second = owner.rules.place.view.next_nodes(owner.rules.place.id)
        apart = {owner.address, second.address}
        ring.detours[owner.address, first.address] = second.address
        ring.net.partition(apart, {ring.registry.address, *addresses_of(nodes)} - apart)
        ring.run(ring.sim.now + ring.random.uniform(0, 10))
        ring.detours.clear()
        ring.net.heal()
    ring.run(ring.sim.now + 8)


def addresses_of(processes):
    return [process.address for process in processes]


def swap_addresses(ring):
    """Let two nodes swap their IP addresses for good. Only new connections know the new ones."""
    nodes = ring.nodes()
    if len(nodes) > 2 and ring.is_whole():
        first, second = addresses_of(ring.random.sample(nodes, 2))
        for caller in addresses_of([ring.registry, *nodes]):
            ring.stale[caller, first] = second
            ring.stale[caller, second] = first
        ring.check_service(nodes, f"{first} and {second} have swapped their addresses")
    ring.run(ring.sim.now + 2)


def take_no_calls(ring):
    """Keep one node or two from being called, until the others have shown that they go on.

    A firewall stops the calls, or they reach another node. The victims' own calls arrive.
    """
    nodes = ring.nodes()
    if len(nodes) > 3 and ring.is_whole():
        victims = ring.random.sample(nodes, ring.random.randint(1, 2))
        healthy = [process for process in nodes if process not in victims]
        for victim in addresses_of(victims):
            if ring.random.random() < 0.5:
                ring.firewalled.add(victim)
            else:
                heir = ring.random.choice(healthy).address
                callers = addresses_of([ring.registry, *nodes])
                ring.detours.update({(caller, victim): heir for caller in callers})
        ring.run(ring.sim.now + 15)
        ring.check_service(healthy, f"{addresses_of(victims)} cannot be called")
        ring.firewalled.clear()
        ring.detours.clear()
    ring.run(ring.sim.now + 8)


def firewall(ring):
    """Keep any number of nodes from being called, for a while; even all copies of a key."""
    nodes = ring.nodes()
    if nodes and ring.is_whole():
        for victim in ring.random.sample(nodes, ring.random.randint(1, len(nodes))):
            ring.firewalled.add(victim.address)
            ring.run(ring.sim.now + ring.random.choice([0, 0, 3, 12]) * ring.random.random())
        ring.run(ring.sim.now + ring.random.uniform(0, 20))
        ring.firewalled.clear()
    ring.run(ring.sim.now + 8)


def take_over_a_port(ring):
    """Start a node on the port of a node of another ring that was killed."""
    others = [other for other in ring.rings if other is not ring]
    addresses = [process.address for other in others for process in other.started_nodes]
    dead = [address for address in addresses if not ring.processes[address].alive]
    if dead:
        ring.start_node(ring.random.choice(dead))


def kill_and_take_over(ring):
    """Kill a node, and start one of another ring on its port before it is missed."""
    crash_soon(ring)
    ring.run(ring.sim.now + ring.random.uniform(0, 3))
    others = [other for other in ring.rings if other is not ring]
    take_over_a_port(ring.random.choice(others))
    ring.run(ring.sim.now + 8)


def crash_soon(ring):
    nodes = ring.nodes()
    if len(nodes) > 3:
        ring.random.choice(nodes).kill()


def storm(ring):
    """Let something go wrong whatever else is going on, as long as two nodes at most are away."""
    faults = [join, join, storm_registry]
    living = [process for process in ring.started_nodes if process.alive]
    away = {process.address for process in living if process.paused or process.rules.place.leaving}
    if len(away | ring.copies_lost) < chord.REPLICAS and len(ring.nodes()) > 3:
        faults += [leave, leave, storm_crash, storm_hang, storm_hang]
    ring.random.choice(faults)(ring)


def hang_owner(ring):
    """SIGSTOP the owner of the one key, but not for so long that it is taken for dead."""
    for process in ring.nodes():
        if process.rules.place.owns("Kazan"):
            process.paused = True
            ring.sim.after(ring.random.uniform(1.5, 2.9), process.resume)
            ring.run(ring.sim.now + 3.5)
            return


def storm_crash(ring):
    ring.random.choice(ring.nodes(paused=True)).kill()


def storm_hang(ring):
    process = ring.random.choice(ring.nodes())
    process.paused = True
    ring.sim.after(ring.random.choice([0.5, 2, 6]) * ring.random.random(), process.resume)


def storm_registry(ring):
    process = ring.registry
    if not process.alive or process.paused:
        return
    if ring.random.random() < 0.5:
        process.paused = True
        ring.sim.after(ring.random.uniform(0, 4), process.resume)
    else:
        process.kill()
        ring.sim.after(ring.random.uniform(0, 6), ring.start_registry)
