"""Lab 1: the gate's trials of sessions, and the faults of a whole transfer."""

import threading

from labtools.author import Datagram, Fault, Scene, require
from labtools.compat.udp.peers import Server
from labtools.compat.udp.played_client import RawClient
from labtools.grading.checks.lab01.protocol import DATA

_PIECES = 9  # of a file, at least


class Schedule:
    """Seeded faults for one client's transfer, which follow its progress and not the clock.

    The start message or its ack is late, and the ack to its retry is lost. One piece meets three
    losses in a row. Another is late, and so is the ack to its retry. What is late arrives while a
    later piece is lost, as if it were that piece's ack. In the end the last ack is lost.

    No message needs more than five sends, even from a client that repeats it at each stale ack.
    """

    def __init__(self, scene: Scene, lane: str, size: int) -> None:
        self._lane, self._left = lane, size
        rng = scene.random
        lossy, late, self._overtaking = sorted(rng.sample(range(1, _PIECES - 1), 3))
        self._plan = {
            0: [rng.choice(["hold message", "hold message", "hold ack"]), "lose ack"],
            lossy: rng.sample(["lose message", "lose ack", "lose ack"], 3),
            late: ["hold message", "hold ack"],
            self._overtaking: ["lose message"],
        }
        self._due = self._plan[0]  # the faults that the message in flight has yet to meet
        self._fates: dict[Datagram, str] = {}
        self._lock = threading.RLock()
        self.pieces: dict[int, bytes] = {}  # that the client has sent, by seqno
        network = scene.network
        self._held: Fault = network.hold(
            lambda datagram: self._fate(datagram) == "hold",
            f"late datagrams to and from the {lane}",
        )
        network.lose(
            lambda datagram: self._fate(datagram) == "lose",
            f"lost datagrams to and from the {lane}",
        )

    def _fate(self, datagram: Datagram) -> str:
        with self._lock:
            if datagram not in self._fates and self._lane in (datagram.sender, datagram.receiver):
                self._fates[datagram] = self._decide(datagram)
            return self._fates.get(datagram, "")

    def _decide(self, datagram: Datagram) -> str:
        kind = "message" if datagram.sender == self._lane else "ack"
        data = DATA.fullmatch(datagram.data)
        if data and data[2] and int(data[1]) not in self.pieces:
            self.pieces[int(data[1])] = data[2]
            self._left -= len(data[2])
            self._due = self._plan.get(len(self.pieces), []) if self._left > 0 else ["lose ack"]
            if len(self.pieces) == self._overtaking:
                self._held.lift()
        return self._due.pop(0).split()[0] if self._due and self._due[0].endswith(kind) else ""


def check_second_start(scene: Scene) -> None:
    """Raise Failed if the start message of another client ends a session."""
    client = RawClient(Server(scene))
    messages = client.begin()
    client.exchange(messages[0])
    client.server.probe()
    client.deliver(messages[1:])
    if client.habits.saved_as:  # some acknowledge any number
        client.check_saved()


def check_sessions(scene: Scene) -> None:
    """Raise Failed if the server merely answers each number with the next."""
    stranger = RawClient(Server(scene))
    require(not stranger.is_acked(stranger.pieces()[2]), "sessions", "an ack without a session")
