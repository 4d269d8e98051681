"""Faults planted around lab 6's core: the server, what drives the core, peers and the disk."""

from tests.mutants import Mutant
from tests.mutants.raft.data import DIR, FORMAT, STORAGE

NODE = "lab06_raft/node.py"
WAITING = "lab06_raft/waiting.py"
PEERS = "lab06_raft/peers.py"
PEER_SERVICE = "lab06_raft/peer_service.py"
SERVICE = "lab06_raft/service.py"

MUTANTS = [
    Mutant(
        "a value is read before a majority has confirmed the read",
        SERVICE,
        (
            "confirmed = leads and await self.node.waiting.confirm_read()\n"
            "        await self._check(context)\n"
            "        value = self.raft.values.get(request.key)\n"
        ),
        (
            "value = self.raft.values.get(request.key)\n"
            "        confirmed = bool(self.raft.leadership)\n"
            "        confirmed = confirmed and await self.node.waiting.confirm_read()\n"
            "        await self._check(context)\n"
        ),
    ),
    Mutant(
        "a save that fails is ignored",
        NODE,
        "            self._fail(error)",
        "            del error",
    ),
    Mutant(
        "a commit returns before the disk has it",
        STORAGE,
        "PRAGMA synchronous = FULL;  ",
        "PRAGMA synchronous = OFF;  ",
    ),
    Mutant(
        "saves that SQLite ignores are not missed",
        DIR,
        "if noted_saves(path) > saves:",
        "if False:",
    ),
    Mutant(
        "only several missing saves are missed",
        DIR,
        "noted_saves(path) > saves:",
        "noted_saves(path) > saves + 1:",
    ),
    Mutant(
        "a save is no transaction",
        STORAGE,
        ('        self.db.execute("BEGIN")\n        if unsaved.installed:'),
        "        if unsaved.installed:",
    ),
    Mutant(
        "there is no write-ahead log",
        STORAGE,
        "PRAGMA journal_mode = WAL; ",
        "PRAGMA journal_mode = MEMORY; ",
    ),
    Mutant(
        "a suspended server takes requests",
        PEER_SERVICE,
        "        if self.node.suspended:",
        "        if False:",
    ),
    Mutant(
        "a vote is asked for before it is saved",
        NODE,
        "                self._when_saved(partial(self._ask_for_vote, call))",
        "                self._make(call)",
    ),
    Mutant(
        "the time for votes begins before they are asked for",
        NODE,
        "            self.raft.restart_timer(self.loop.time())\n        self._make(call)\n",
        "            pass\n        self._make(call)\n",
    ),
    Mutant(
        "a candidacy ends before votes are asked for",
        NODE,
        "        if self._is_saving and not self.raft.leadership:\n",
        "        if False:\n",
    ),
    Mutant(
        "a follower stands for election while it saves",
        NODE,
        "        if self._is_saving and not self.raft.leadership:\n",
        "        if self._is_saving and self.raft.role is Role.CANDIDATE:\n",
    ),
    Mutant(
        "a reply goes out before the save",
        NODE,
        ("        if self._is_saving:\n            saved = self.loop"),
        ("        if False:\n            saved = self.loop"),
    ),
    Mutant(
        "what follows the next save is let out after this one",
        NODE,
        "            self._after_next[effect] = None",
        "            self._after_save[effect] = None",
    ),
    Mutant(
        "a follower that stood still does not read first",
        NODE,
        "now + (HEARTBEAT_INTERVAL if late < longest else longest)",
        "0.0",
    ),
    Mutant(
        "a follower that stood still for long does not wait for a new connection",
        NODE,
        "(HEARTBEAT_INTERVAL if late < longest else longest)",
        "HEARTBEAT_INTERVAL",
    ),
    Mutant(
        "a save holds up the event loop",
        NODE,
        "        if self._executor is None:",
        "        if True:",
    ),
    Mutant(
        "a suspended server uses a late reply",
        NODE,
        "reply is None or self.suspended or not",
        "reply is None or not",
    ),
    Mutant(
        "a suspended server sends",
        NODE,
        "        if self.suspended:\n            self.raft.call_lost",
        "        if False:\n            self.raft.call_lost",
    ),
    Mutant("a suspension leaves requests waiting", NODE, "        self.waiting.give_up()\n", ""),
    Mutant(
        "any term is plausible",
        NODE,
        "        return term <= self.raft.current_term + MAX_TERM_STEP",
        "        return True",
    ),
    Mutant(
        "a timer goes on while suspended",
        NODE,
        "        if not self._timer and not self.suspended:",
        "        if not self._timer:",
    ),
    Mutant(
        "a lost command waits for its timeout",
        WAITING,
        "        while writes and not self.raft.log.holds(*writes[-1][0]):",
        "        while False:",
    ),
    Mutant(
        "a lost read waits for its timeout",
        WAITING,
        "confirmed or not self.raft.leadership or read.term != self.raft.current_term:",
        "confirmed:",
    ),
    Mutant(
        "requests are not gathered",
        WAITING,
        "        elif self._new and not self._is_under_way and",
        "        elif self._new and",
    ),
    Mutant(
        "a request does not wait for the one after it",
        WAITING,
        "            self._flush_timer.cancel()\n            self._flush_timer = None\n",
        "            pass\n",
    ),
    Mutant(
        "requests are gathered without end",
        WAITING,
        "min(now + GATHER_INTERVAL, self._flush_deadline)",
        "now + GATHER_INTERVAL",
    ),
    Mutant(
        "a read that comes late joins the round under way",
        WAITING,
        "            self._reads.append((read, reads))",
        "            self._reads.append((read._replace(round=read.round - 1), reads))",
    ),
    Mutant(
        "a vote arrives without the log's last term",
        PEERS,
        "    return kind(**fields)\n",
        '    if "last_log_term" in fields:\n        fields["last_log_term"] = message.term\n'
        "    return kind(**fields)\n",
    ),
    Mutant(
        "large messages share the connection of heartbeats",
        PEERS,
        "        stub = self._large if size > LARGE else self._small",
        "        stub = self._small",
    ),
    Mutant(
        "entries lose their sessions on the way",
        PEERS,
        "protocol.Entry(*fields)",
        "protocol.Entry(entry.term, entry.key, entry.value)",
    ),
    Mutant(
        "snapshots lose their sessions on the way",
        PEERS,
        "tuple(map(_session, message.sessions))",
        "()",
    ),
    Mutant(
        "a stranger is obeyed",
        PEER_SERVICE,
        "        if sender not in self.node.peers:",
        "        if False:",
    ),
    Mutant(
        "an absurd term is obeyed",
        PEER_SERVICE,
        "        elif not self.node.is_plausible(term):",
        "        elif False:",
    ),
    Mutant(
        "entries of a later term are taken",
        PEER_SERVICE,
        "        elif max(log_terms) > term:",
        "        elif False:",
    ),
    Mutant(
        "a candidate says True",
        SERVICE,
        " or messages.SetValReply(success=False)\n",
        " or messages.SetValReply(success=True)\n",
    ),
    Mutant(
        "a command without a session is passed on twice",
        SERVICE,
        ("            if not request.client_id:\n                break\n"),
        "",
    ),
    Mutant(
        "a session's command is done again by the next leader",
        SERVICE,
        "        if command.client_id and last >= command.sequence:",
        "        if False:",
    ),
    Mutant(
        "an old command of a session is answered True",
        SERVICE,
        "self.raft.replica.last_place() if last == command.sequence else None",
        "self.raft.replica.last_place()",
    ),
    Mutant(
        "a follower answers before it has what it forwarded",
        SERVICE,
        "        if reply.success and await self.node.waiting.until(is_here, timeout):",
        "        if False:",
    ),
    Mutant(
        "every read says that it is confirmed",
        SERVICE,
        "value=value, confirmed=confirmed,",
        "value=value, confirmed=True,",
    ),
    Mutant(
        "a forwarded command is forwarded again",
        SERVICE,
        "            if request.forwarded or self.raft.leader_id is None:",
        "            if self.raft.leader_id is None:",
    ),
    Mutant(
        "a command that is passed on waits for a leader that hangs",
        SERVICE,
        "self._await_leader(self.raft.current_term, timeout))",
        "self.node.waiting.until(lambda: False, timeout))",
    ),
    Mutant(
        "a vote is not saved",
        STORAGE,
        "changed = unsaved.current_term, unsaved.voted_for, index",
        "changed = unsaved.current_term, None, index",
    ),
    Mutant(
        "a directory has no owner",
        DIR,
        "if found != owner:",
        "if False:",
    ),
    Mutant(
        "a changed row is loaded",
        STORAGE,
        "        if any(checksum(row[:-1]) != row[-1] for row in rows):",
        "        if False:",
    ),
    Mutant(
        "a gap in the log is loaded",
        STORAGE,
        "        if [position for position, *_ in rows] != list(range(first, last + 1)):",
        "        if False:",
    ),
    Mutant(
        "an old tail of the log stays on disk",
        STORAGE,
        "if unsaved.first_index <= last_index:",
        "if False:",
    ),
    Mutant(
        "another program can hold up a save",
        FORMAT,
        "locking_mode = EXCLUSIVE",
        "locking_mode = NORMAL",
    ),
    Mutant(
        "reads wait for writes that a heartbeat has taken along",
        WAITING,
        "self._writes[0][0].index <= self._batch_end",
        "self._writes[0][0].index <= self.raft.leadership.released_index",
    ),
    Mutant(
        "a command is passed on again only to the leader of a later term",
        SERVICE,
        "await self._await_leader(0, deadline",
        "await self._await_leader(self.raft.current_term, deadline",
    ),
    Mutant(
        "a server that becomes leader takes the whole time for a command",
        SERVICE,
        "self._commit(command, left)",
        "self._commit(command, COMMIT_TIMEOUT)",
    ),
    Mutant(
        "a session's command is passed on only once",
        SERVICE,
        "            if not request.client_id:\n                break\n",
        "            break\n",
    ),
]
