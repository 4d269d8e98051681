"""The parts of a lab 3 pipeline as processes, and a peer that has only sockets."""

import zmq

from labtools.common.ports import free_port, listens
from labtools.common.waiting import wait_until

SERVER, PRIME, GCD, CLIENT = (
    f"lab03_zmq/{name}.py" for name in ("server", "prime", "gcd", "client")
)
GREETING = b"\xff\0\0\0\0\0\0\0\x01\x7f\x03\0NULL".ljust(64, b"\0")  # begins a ZMTP 3.0 connection


class Parts:
    """Starts the parts of one pipeline, each on the ports that concern it."""

    def __init__(self, spawn, ports=None):
        self.spawn = spawn
        self.ports = ports or [free_port() for _ in range(4)]

    def server(self):
        script = self.spawn(SERVER, *self.ports)
        wait_until(lambda: all(map(listens, self.ports)), "the server to listen")
        return script

    def prime(self):
        return self.spawn(PRIME, *self.ports[2:])

    def gcd(self):
        return self.spawn(GCD, *self.ports[2:])

    def client(self, **options):
        return self.spawn(CLIENT, *self.ports[:2], **options)

    def start_all(self):
        """Start a server and both workers; return when they answer."""
        self.broker = self.server()
        self.prime_worker = self.prime()
        self.gcd_worker = self.gcd()
        self.wait_for_answer(b"isprime 7", b"7 is prime")
        self.wait_for_answer(b"gcd 4 6", b"gcd for 4 6 is 2")
        return self

    def start_without_gcd(self):
        """Start a server and the prime worker; return when it answers."""
        self.broker = self.server()
        self.prime_worker = self.prime()
        self.wait_for_answer(b"isprime 7", b"7 is prime")
        return self

    def wait_for_answer(self, line, answer):
        """Send a line again and again, until this answer to it is published."""
        with Peer() as peer:
            outputs = peer.connect(zmq.SUB, self.ports[1])

            def answered():
                peer.ask(self.ports[0], line)
                return outputs.poll(200) and outputs.recv() == answer

            wait_until(answered, "the worker to answer")


class Peer:
    """Sockets that the test uses itself, as the parts of any other author would."""

    def __init__(self):
        self.context = zmq.Context()
        self.sockets = []  # keeps them alive

    def socket(self, kind, mark=1000):
        """Return a socket with this high-water mark; 0 means that there is none."""
        sock = self.context.socket(kind)
        sock.linger = 0
        sock.sndhwm = sock.rcvhwm = mark
        self.sockets.append(sock)
        return sock

    def connect(self, kind, port, topic=b"", mark=1000):
        sock = self.socket(kind, mark)
        if kind == zmq.SUB:
            sock.subscribe(topic)
        sock.connect(f"tcp://127.0.0.1:{port}")
        return sock

    def bind(self, kind):
        sock = self.socket(kind)
        sock.bind("tcp://127.0.0.1:*")
        return sock, int(sock.last_endpoint.rpartition(b":")[2])

    def ask(self, port, line):
        """Send a line as a client does and return the confirmation."""
        with self.connect(zmq.REQ, port) as requests:
            requests.send(line)
            assert requests.poll(20_000), "no confirmation"
            return requests.recv()

    def __enter__(self):
        return self

    def __exit__(self, *exception):
        self.context.destroy(linger=0)
