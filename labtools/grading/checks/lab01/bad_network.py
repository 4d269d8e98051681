"""The submission's two programs together, with the grader as a bad network between them."""

from labtools.author import Failed, Program, Scene, UdpPeer, failure, wait
from labtools.grading.checks.lab01 import protocol
from labtools.grading.checks.lab01.peers import Target, next_datagram, start_client, start_server
from labtools.grading.checks.lab01.protocol import DATA, MAX_DATAGRAM, Habits, ack_number, show
from labtools.grading.checks.lab01.walks import declare, stop_at


def _carry(scene: Scene, front: UdpPeer, client: Program, server: Program, left: int) -> str:
    """Carry the datagrams of a file of this size; return the sentence that they break, if any."""
    habits, rng, back = scene.known(Habits), scene.random, UdpPeer(scene, server, show=show)
    first, second = rng.sample(range(2, 8), 2)
    plan = {0: ["lose ack"], first: ["lose", "lose ack"], second: ["late", "lose ack"]}
    sent, acks, faults = [b""], list[bytes](), list[str]()
    passed = 1  # acks to the latest message that have reached the client
    while passed < 9 and (message := next_datagram(front, client, protocol.RETRY_TIME)):
        data = DATA.fullmatch(message)
        if message != sent[-1]:
            if not passed or not (data or protocol.START.match(message)):
                break
            if data and len(message) > (habits.buf_size or MAX_DATAGRAM):
                return "the client keeps to the buf_size"
            left, passed = left - len(data[2] if data else b""), 0
            faults = plan.get(len(sent) - 1, []) if left > 0 else ["lose ack"]
            sent.append(message)
        if (fault := faults.pop(0) if faults else "") == "late":
            back.post(rng.choice(sent[1:-1]))
            front.post(rng.choice(acks))
        back.post(message, lost=fault in ("lose", "late"))
        if fault in ("", "lose ack"):
            due = int(message.split(b"|")[1]) + habits.dialect.step(is_start=not data)
            if not (ack := _ack(back, server, due)):
                kind = "start" if not data else "data" if left > 0 or fault else "last"
                return f"the server acknowledges the {kind} message"
            front.post(ack, lost=bool(fault))
            acks, passed = [*acks, ack], passed if fault else passed + 1
    if not passed:
        return "the client retries until its ack comes"
    return "the client takes the server's ack" if left > 0 or passed > 8 else ""


def _ack(back: UdpPeer, server: Program, due: int) -> bytes | None:
    return wait(lambda: it if ack_number(it := back.poll() or b"") == due else None, server)


@declare(
    3,
    "R14",
    5,
    "The two programs copy files although datagrams are lost, repeated and late",
    "command_lines",
    "client_sends_any_file",
)
def own_programs_survive_a_bad_network(scene: Scene) -> None:
    """Client and server together copy a file intact when datagrams are lost, repeated or late."""
    habits, name = scene.known(Habits), protocol.new_name(scene)
    with scene.essential():
        server = start_server(scene)
    if not (habits.acks_a_file and (habits.client_sends_a_file or habits.takes_pictures)):
        seen = "one of them does not get through a file even without faults"
        stop_at(scene, Failed("a server and a client that can copy a file", seen, certain=True))
    data = protocol.content(scene, int(9.5 * min(habits.buf_size or 1024, MAX_DATAGRAM)))
    target, front = Target(scene, server, name, data), UdpPeer(scene, show=show)
    client = front.program = start_client(scene, front.port, data, name)
    # The copy of a fixed file would lie among the server's files, and pass for a saved one.
    wrong = "the client sends any file" if habits.own_file or habits.takes_pictures else ""
    wrong = wrong or _carry(scene, front, client, server, len(data))
    wrong = wrong or ("the client ends after the last ack" if client.running else "")
    if wrong := wrong or ("" if target.look().names else "the server saves the file"):
        failed = failure(wrong, "it does not; the diagram has the datagrams", client, server)
        # Only the set-up has an excuse: the client did not take the file that it was given.
        failed.excusable = bool(habits.own_file or habits.takes_pictures)
        failed.causes = ("command_lines" if habits.own_file else "client_sends_any_file",)
        raise failed
