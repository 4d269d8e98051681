"""Servers without a disk, of which one is sure to keep running: the survivor.

A calm cluster stores some keys. Then other servers restart, and one more thing happens:

  nothing        A minority may stay down. The rest takes writes again, however far apart it is.
  it sleeps      The survivor is suspended or paused. Commands wait, and each refusal names it.
  a firewall     The survivor can call the others, but they cannot call it.
  a machine off  Commands wait for that server, but the survivor shows the values that it has.

No key is lost in any of them.
"""

from tests.lab06.sim_core.properties import Violation
from tests.lab06.sim_servers.by_hand import WRITE_TIME, Hands
from tests.lab06.sim_servers.cluster import TO_CONNECT, TO_ELECT, Cluster
from tests.lab06.sim_servers.faults import TO_COPY
from tests.lab06.sim_servers.lasting import FIREWALL_DELAYS
from tests.lab06.sim_servers.network import grpc, messages

LONG_SILENCE = 7.0  # s: longer than servers wait at a first start


def ask(hands: Hands, member: int, method: str, request):
    """Return a server's reply, or the text with which it refuses the call."""

    async def call():
        try:
            return await getattr(hands.client.stubs[member], method)(request, timeout=4.0)
        except grpc.aio.AioRpcError as error:
            return error.details()

    task = hands.world.outside.create_task(call())
    hands.cluster.wait(task.done, 5.0, "no answer")
    return task.result()


def _keep_writing(hands: Hands, members: list[int]) -> None:
    """Try to write for long. A write in a new history would replace the survivor's keys."""
    end = hands.world.now + hands.cluster.plus(LONG_SILENCE, TO_CONNECT)
    while hands.world.now < end:
        hands.write(hands.pick(*members))
        hands.cluster.advance(0.3)


def _expect_refusals(hands: Hands, members: list[int], awaited: int) -> None:
    """Raise Violation unless each of these servers soon says that commands wait for that one."""
    deadline = hands.world.now + hands.cluster.plus(WRITE_TIME, TO_ELECT)
    request = messages.SetValRequest(key="refused", value="1")
    for member in members:
        while f"server {awaited}" not in str(ask(hands, member, "SetVal", request)):
            if hands.world.now > deadline:
                raise Violation(f"server {member} does not say that it waits for server {awaited}")
            hands.cluster.advance(0.2)


def restart_some(hands: Hands, survivor: int, others: list[int]) -> None:
    chance = hands.cluster.random
    down = chance.sample(others, chance.randint(0, len(others) // 2))
    restarted = [member for member in others if member not in down and chance.random() < 0.7]
    hands.stop(*down, *restarted)
    hands.start(*restarted)
    running = [member for member in hands.members if member not in down]
    seconds = hands.cluster.plus(WRITE_TIME, TO_COPY / 4)
    hands.expect_write(running, seconds, "a majority runs, but takes no write")


def restart_while_it_sleeps(hands: Hands, survivor: int, others: list[int]) -> None:
    process = hands.cluster.processes[survivor]
    if hands.pick(True, False):
        process.loop.pause()
    else:
        process.loop.call_soon(process.node.suspend, 1000)
    hands.restart(*others)
    _keep_writing(hands, others)
    _expect_refusals(hands, others, survivor)
    process.loop.call_soon(process.node._resume)


def restart_beside_a_firewall(hands: Hands, survivor: int, others: list[int]) -> None:
    hands.cluster.network.firewalls[hands.cluster.addresses[survivor]] = FIREWALL_DELAYS[1]
    hands.restart(*others)
    _keep_writing(hands, others)


def restart_with_a_machine_off(hands: Hands, survivor: int, others: list[int]) -> None:
    lost, *restarted = hands.cluster.random.sample(others, len(others))
    stored = set(hands.acknowledged)
    hands.cluster.kill(lost)
    hands.silence(lost)
    hands.restart(*restarted)
    _keep_writing(hands, restarted)
    if not hands.cluster.processes[survivor].raft.leadership:  # That takes commands, in vain.
        _expect_refusals(hands, [survivor, *restarted], lost)
    for key in stored:
        reply = ask(hands, survivor, "GetVal", messages.GetValRequest(key=key))
        is_shown = not isinstance(reply, str) and reply.success
        if not (is_shown and (reply.wait or (reply.asked_as_leader and not reply.confirmed))):
            raise Violation(f"the survivor does not show {key} with a warning: {reply}")
    pages = ask(hands, survivor, "List", messages.ListRequest(unconfirmed=True))
    if isinstance(pages, str) or stored - {pair.key for page in pages for pair in page.values}:
        raise Violation(f"the survivor does not list its keys: {pages}")


EVENTS = (
    restart_some,
    restart_some,
    restart_while_it_sleeps,
    restart_beside_a_firewall,
    restart_with_a_machine_off,
)


def run_with_a_survivor(cluster: Cluster, event=None) -> None:
    hands = Hands(cluster)
    recovery = cluster.plus(WRITE_TIME, TO_ELECT + TO_COPY)
    hands.start(*hands.members)
    for _ in range(2):
        hands.expect_write(hands.members, WRITE_TIME, "a new cluster takes no write")
    cluster.wait(cluster.agreed, recovery, "a new cluster does not agree")
    survivor, *others = cluster.random.sample(hands.members, len(hands.members))
    event = event or cluster.pick(*EVENTS)
    event(hands, survivor, others)
    hands.end_faults()
    cluster.wait(cluster.agreed, recovery, "the servers keep different values, or have no leader")
    if lost := hands.acknowledged.keys() - cluster.processes[0].raft.values.keys():
        raise Violation(f"acknowledged writes are lost: {sorted(lost)}")
