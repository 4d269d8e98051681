"""Faults planted in lab 6's calls: the client's retries, what is refused, what replies do, time."""

from tests.mutants import Mutant

CLIENT = "lab06_raft/client.py"
FORMAT = "lab06_raft/data_format.py"
NODE = "lab06_raft/node.py"
PEERS = "lab06_raft/peers.py"
SERVER = "lab06_raft/server.py"
SERVICE = "lab06_raft/service.py"
STORAGE = "lab06_raft/storage.py"

MUTANTS = [
    Mutant("a stale read is a success", CLIENT, "self.failed = True", "pass"),
    Mutant("a follower's read is a failure", CLIENT, "reply.asked_as_leader and ", ""),
    Mutant("requests always go whole", PEERS, "self._pace.fits(message.ByteSize())", "True"),
    Mutant("a slow disk counts as a slow link", PEERS, " - reply.delay", ""),
    Mutant("a suspended leader sends parts", PEERS, "if self.is_muted:", "if False:"),
    Mutant("files stay few", SERVER, "    cli.allow_open_files()\n", ""),
    Mutant(
        "the client's commands have no number",
        CLIENT,
        "value=words[1], client_id=self.client_id, sequence=self.sequence",
        "value=words[1]",
    ),
    Mutant(
        "the client does not repeat a call whose connection broke",
        CLIENT,
        "for _ in range(2):",
        "for _ in range(1):",
    ),
    Mutant(
        "a term far above the own one is not plausible",
        NODE,
        "MAX_TERM_STEP = 2**32 ",
        "MAX_TERM_STEP = 2**20 ",
    ),
    Mutant(
        "an absurd term in a reply is obeyed",
        NODE,
        "reply is None or self.suspended or not self.is_plausible(reply.term)",
        "reply is None or self.suspended",
    ),
    Mutant(
        "a leader that stood still puts its heartbeats off",
        NODE,
        "            return self.raft.deadline\n",
        "            return max(self.raft.deadline, self._earliest_election)\n",
    ),
    Mutant(
        "a suspension does not restart the timer",
        NODE,
        ("        self._set_suspended(False)\n        self.raft.restart_timer(self.loop.time())\n"),
        "        self._set_suspended(False)\n",
    ),
    Mutant(
        "a session's command needs no number",
        SERVICE,
        "        if command.client_id and command.sequence < 1:",
        "        if False:",
    ),
    Mutant(
        "a period may be negative",
        SERVICE,
        "        if request.period < 0:",
        "        if False:",
    ),
    Mutant(
        "a connection that has died is given up late",
        PEERS,
        "PING_INTERVAL = 200 ",
        "PING_INTERVAL = 5000 ",
    ),
    Mutant(
        "an idle connection that has died is not given up",
        PEERS,
        '    "grpc.http2.bdp_probe": 0,',
        '    "grpc.keepalive_permit_without_calls": 0,\n    "grpc.http2.bdp_probe": 0,',
    ),
    Mutant(
        "the client calls a server unavailable that refuses a large value",
        CLIENT,
        "grpc.StatusCode.RESOURCE_EXHAUSTED,",
        "",
    ),
    Mutant(
        "each step checks all facts that commands wait for",
        "lab06_raft/waiting.py",
        "        if view != self._view:",
        "        if True:",
    ),
    Mutant(
        "large values pile up in the log while a snapshot is under way",
        "lab06_raft/leader.py",
        "40 * self.limits.snapshot_after_size",
        "10**18",
    ),
    Mutant(
        "a snapshot that has arrived is kept for its follower",
        "lab06_raft/leader.py",
        "            follower.outgoing = None  # it is there, though its last reply may be lost\n",
        "            pass\n",
    ),
    Mutant(
        "a server among others that forgot its snapshot's end follows them without it",
        "lab06_raft/replica.py",
        "            if in_snapshot or self.log.holds(index, term):\n",
        "            if index <= self.log.snapshot_index or self.log.holds(index, term):\n",
    ),
    Mutant(
        "inconsistent pages are loaded", FORMAT, '.fetchall() != [("ok",)]:', ".fetchall() == []:"
    ),
]
