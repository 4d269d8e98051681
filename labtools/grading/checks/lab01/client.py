"""The checks of the client, and of both command lines."""

from functools import partial

from labtools.author import Scene, Walk, require
from labtools.grading.checks.habits import OTHER_HOST, check_command_lines
from labtools.grading.checks.lab01 import rules, sender_world
from labtools.grading.checks.lab01.habits import client_begins
from labtools.grading.checks.lab01.peers import CLIENT, SERVER, start_server
from labtools.grading.checks.lab01.protocol import Habits
from labtools.grading.checks.lab01.walks import (
    as_effect,
    client_phase,
    client_walk,
    declare,
    judge,
    stop_at,
)

_walked = partial(declare, batch="client", outcome=rules.INCOMPLETE)
_WAITS = "client_waits_for_each_ack"
_REPEATS = "client_repeats_what_is_not_acked"
_BEFORE_RETRIES = rules.WAITS, rules.RETRIES


@declare(5, "R16", 4, "Both programs take the task's arguments")
def command_lines(scene: Scene) -> None:
    """They start as server.py PORT and client.py HOST:PORT FILE NAME, with any port and host."""

    def client(scene: Scene) -> None:
        own = scene.known(Habits).own_file
        seen = f"it opens {own}; the other checks put their data there"
        require(not own, "the client sends the file that it is given", seen, certain=True)
        for host in (OTHER_HOST, "localhost"):
            client_begins(scene, host)

    check_command_lines(scene, {SERVER: start_server, CLIENT: client})


def _waits(scene: Scene, *plans: sender_world.Plan) -> Walk:
    walk = Walk(scene, shrinks=False)
    if scene.known(Habits).needs_own_peer and plans != (sender_world.SILENCE,):
        client_phase(walk, {2: []}, finishes=False)  # If plain acks fail, no loss gets the blame.
    for plan in plans or sender_world.LOST_ACKS:
        client_phase(walk, plan, finishes=False)
    return walk


@_walked(3, "R10", 4, "The client begins with a start message of name and size", outcome="")
def client_sends_start(scene: Scene) -> None:
    """The client begins with s | seqno0 | filename | total_size; filename is its last argument."""
    judge(scene.once(client_walk), rules.BEGINS, rules.ANNOUNCES)


@_walked(5, "R11", 5, "The client sends the whole file, numbered one by one", outcome="")
def client_sends_file(scene: Scene) -> None:
    """The client sends the whole file, in data messages numbered from seqno0 + 1."""
    judge(scene.once(client_walk), rules.SENDS_ON, rules.IN_ORDER, rules.INTACT)


@_walked(2, "R11", 5, "The client sends tiny, binary and large files", outcome=rules.CORRUPT)
def client_sends_any_file(scene: Scene) -> None:
    """The client sends the whole file, whatever its bytes and size."""
    seen = "it takes pictures only"
    require(not scene.known(Habits).takes_pictures, "the client sends any file", seen, certain=True)
    walk = scene.once(client_walk)
    if damage := walk.broken.get(rules.INTACT):  # Even plain text does not arrive.
        stop_at(scene, as_effect(damage))
    judge(walk, rules.ANY_FILE)


@_walked(4, "R12", 5, "No data message of the client is longer than buf_size")
def client_keeps_to_buf_size(scene: Scene) -> None:
    """No data message, with its header, is longer than the buf_size that the server has named."""
    judge(scene.once(client_walk), rules.FITS)


@_walked(3, "R13", 5, "The client sends the next message only after an ack")
def client_waits_for_each_ack(scene: Scene) -> None:
    """The client sends a new message only after the ack to the one before."""
    judge(scene.once(client_walk), rules.WAITS)


@_walked(2, "R13", 5, "A duplicate ack is not taken for the next one", _WAITS)
def client_takes_the_awaited_ack_only(scene: Scene) -> None:
    """An ack with another number than the awaited one does not count."""
    judge(scene.once(client_walk), rules.OWN_ACK, after=[rules.WAITS])


@declare(3, "R14", 5, "The client retries a message when no ack comes", batch="retries")
def client_repeats_what_is_not_acked(scene: Scene) -> None:
    """If the ack to a start or data message does not come, the client sends the same again."""
    walk = scene.once(_waits)
    if skips := walk.broken.get(rules.WAITS):
        raise as_effect(skips)
    judge(walk, rules.RETRIES)


@declare(2, "R14", 5, "The client's timeout is 0.5 s", _REPEATS, batch="retries")
def client_waits_half_a_second(scene: Scene) -> None:
    """The client waits 0.5 s for the ack to a start or data message."""
    judge(walk := scene.once(_waits), rules.PACE, after=_BEFORE_RETRIES)
    # The task's hint at settimeout leads to this, and it only delays a retry.
    if rules.KEEPS_PACE in walk.broken:
        scene.remark("Each old ack restarts the client's timeout. Count the 0.5 s from the send.")


@declare(3, "R15", 4, "The client ends after 5 retries when no server answers", _REPEATS)
def client_gives_up(scene: Scene) -> None:
    """After 5 retries of its start message without an ack, the client ends."""
    judge(_waits(scene, sender_world.SILENCE), rules.GIVES_UP, after=_BEFORE_RETRIES)


@declare(2, "R15", 5, "The client ends when the server falls silent", _REPEATS)
def client_gives_up_in_the_middle(scene: Scene) -> None:
    """After 5 retries of one data message without an ack, the client ends."""
    walk = _waits(scene, sender_world.LATER_SILENCE)
    judge(walk, rules.GIVES_UP, after=_BEFORE_RETRIES)


@_walked(
    1, "R11", 5, "The client completes a transfer to the grader's server, and ends", outcome=""
)
def client_works_with_the_reference(scene: Scene) -> None:
    """The client takes the task's acks, and ends after the last one."""
    is_right = scene.known(Habits).client_steps == Habits.client_steps
    seen = "it goes on only with the numbers that its own server sends"
    require(is_right, "the client awaits `a | seqno + 1`", seen, certain=True)
    judge(scene.once(client_walk), rules.ENDS)


@_walked(
    3, "R13", 5, "The client's file arrives whole although datagrams are lost, repeated and late"
)
def client_survives_a_bad_network(scene: Scene) -> None:
    """The client repeats each message until its own ack comes, under losses and late acks."""
    walk = scene.once(client_walk)
    causes = rules.OWN_ACK, *_BEFORE_RETRIES
    if walk.broken.keys().isdisjoint(causes):
        client_phase(walk, sender_world.anything(scene.random))
    judge(walk, rules.SENDS_ANYHOW, after=causes)
