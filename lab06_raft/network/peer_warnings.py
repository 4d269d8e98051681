"""What a server tells its operator about the findings of trust.py: each problem once."""

from collections.abc import Callable

from core.raft import Raft

from .trust import LASTING, Message, StatusReply, Trust, Verdict

_FAILED_CALLS = 3  # back to a caller, until a warning; a pause and a restart may each fail one
_ONE_WAY = (
    "server {id} at {address} cannot call this server at {own_address}. Check that this server"
    " listens at that address, and that no firewall is in the way. As long as too few servers can"
    " call this server, it becomes the leader only if no other server can be elected"
)
_WRONG_ID = (
    "config.conf has server {id} at {address}, but server {found_id} answers there. Server {id}"
    " does not count until that is corrected"
)
_FOREIGN = (
    "ignoring server {id} at {address}, which seems to be in another cluster. Its config.conf has"
    " the servers {servers}: check that no two clusters name the same address"
)
_UNCALLABLE = (
    "server {id} calls this server, but cannot be called at {address}. Check that it listens"
    " there, and that no firewall is in the way"
)
_IMPOSTOR = (
    "a process at {origin} calls this server as server {id}, but a different one answers at"
    " {address}. Perhaps the config.conf of another cluster names this server"
)
_STRANGER = (
    "ignoring the calls from {origin}: {problem}. If that server is left over from an earlier"
    " cluster, stop it"
)


class Warnings:
    """Warns only of what lasts, since addresses are wrong for a moment while servers restart.

    Args:
        raft: the core. trust: the findings. warn: prints a line.
    """

    def __init__(self, raft: Raft, trust: Trust, warn: Callable[[str], None]) -> None:
        self._raft = raft
        self._trust = trust
        self._warn = warn
        self._told: set[tuple[str, int]] = set()  # each text, and the peer that it was about
        self._strangers: set[str] = set()  # where those are of which it has warned
        # By id: a caller's process, since when the calls back to it have failed, and how many.
        self._unreached: dict[int, tuple[int, float, int]] = {}

    def about_peer(self, peer_id: int, address: str, status: StatusReply) -> None:
        """Warn of what a check has just found at a peer's address."""
        finding = self._trust.findings[peer_id]
        if finding.verdict is Verdict.PARTNER:  # So calls back that failed before did not last.
            self._note_reached(peer_id, finding.process)
        if not finding.is_lasting:
            return
        if finding.verdict is Verdict.ONE_WAY:
            own_address = status.addresses.get(self._raft.node_id)
            self._once(_ONE_WAY, peer_id, address=address, own_address=own_address)
        elif finding.verdict is Verdict.WRONG_ID:
            self._once(_WRONG_ID, peer_id, address=address, found_id=status.id)
        elif finding.verdict is Verdict.FOREIGN:
            servers = ", ".join(status.addresses[member] for member in sorted(status.addresses))
            self._once(_FOREIGN, peer_id, address=address, servers=servers)

    def about_stranger(self, origin: str, problem: str) -> None:
        """Warn of a caller that config.conf does not name, or not at the place where it is."""
        if origin not in self._strangers:
            self._strangers.add(origin)
            self._warn(_STRANGER.format(origin=origin, problem=problem))

    def about_caller(
        self, check: Message, origin: str, address: str, reached: int | None, now: float
    ) -> None:
        """Warn if the calls back for a peer's checks keep reaching no process, or another one."""
        peer_id = check.peer_id
        if reached in (0, check.process):
            self._note_reached(peer_id, check.process)
            return
        process, since, failures = self._unreached.get(peer_id, (0, now, 0))
        if process != check.process:
            since = now
            failures = 0
        failures += 1
        self._unreached[peer_id] = check.process, since, failures
        if failures >= _FAILED_CALLS and now - since >= LASTING:
            text = _UNCALLABLE if reached is None else _IMPOSTOR
            self._once(text, peer_id, address=address, origin=origin)

    def _note_reached(self, peer_id: int, process: int) -> None:
        """Forget the failed calls back to this process, but not those to a stranger with its id."""
        if peer_id in self._unreached and self._unreached[peer_id][0] == process:
            del self._unreached[peer_id]

    def _once(self, text: str, peer_id: int, **fields: object) -> None:
        if (text, peer_id) not in self._told:
            self._told.add((text, peer_id))
            self._warn(text.format(id=peer_id, **fields))
