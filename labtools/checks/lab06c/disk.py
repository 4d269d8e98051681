"""Lab 6c, milestone 1: what a server has promised is still there after a kill."""

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from labtools.author import Call, Scene, check, pass_time, require, show
from labtools.checks.lab06.programs.added_rpcs import awaiting_an_election
from labtools.checks.lab06.programs.invariants import TWO_LEADERS
from labtools.checks.lab06.programs.settings import Times
from labtools.checks.lab06b.driver.store import DIVERGENCE, LOSS
from labtools.checks.lab06c.driver.lone import LoneServer, Place
from labtools.checks.lab06c.driver.store import Store, is_vote, new_key
from labtools.rules.task import APPEND, VOTE


def _await_term_of_reply(server: LoneServer) -> None:
    step = f"wait until it has the term {server.term}, with which server 0 answers its {APPEND}"
    with server.scene.steps.polling(step):
        server.until(lambda: server.term_of(1) >= server.term, "it takes a reply's term")


MESSAGES: dict[str, Callable[[LoneServer], object]] = {  # that change only a server's term
    "heartbeat": lambda server: server.append((0, 0)),
    "refused heartbeat": lambda server: server.append((99, server.term)),
    "refused vote": lambda server: server.vote(2, is_behind=True),
    "reply": _await_term_of_reply,
}
TEXTS = "", "Волга", "None", """0,;:|='"\\n"""  # that a file format may garble
_check = partial(check, milestone=1)


@_check(points=5, requirement="R2", name="The term is saved", outcome=LOSS)
def term_is_saved(scene: Scene) -> None:
    """A restarted server has the last term that it has heard of, in a request or a reply."""
    # Each row costs a restart, so each kind of message meets only one role.
    roles = "follower", "candidate", "follower", "leader"
    LoneServer(scene).each(zip(roles, MESSAGES, strict=True), _keeps_its_term)


def _keeps_its_term(server: LoneServer, role: str, message: str) -> None:
    if message == "refused vote":
        server.write("a")
    server.become(role)
    server.next_term()
    with server.just_before_a_kill():
        MESSAGES[message](server)
    server.restart()
    term = server.term_of(1)
    server.require(term >= server.term, f"a term of at least {server.term}", f"the term {term}")


@_check(points=6, requirement="R2", name="A vote is saved", outcome=TWO_LEADERS)
def vote_is_saved(scene: Scene) -> None:
    """A server that has voted gives no other candidate of that term a vote after a restart."""
    LoneServer(scene).each([("candidate", False, 0, 1), ("follower", True, 2, 2)], _votes_once)


def _votes_once(server: LoneServer, role: str, knows_term: bool, chosen: int, kills: int) -> None:
    server.write("a")
    server.become(role)
    server.next_term()
    if knows_term:
        require(not server.vote(0, is_behind=True).result, "no vote for an empty log", "a vote")
    with server.just_before_a_kill():
        server.elect(chosen)
    _keeps_its_vote(server, chosen, kills)


@_check(points=5, requirement="R2", name="A candidate saves its own vote", outcome=TWO_LEADERS)
def own_vote_is_saved(scene: Scene) -> None:
    """A candidate that is killed as it asks for votes gives no other one a vote in that term."""
    LoneServer(scene).each([["follower"], ["candidate"]], _is_killed_as_it_asks)


def _is_killed_as_it_asks(server: LoneServer, role: str) -> None:
    server.become(role)

    def has_new_term(call: Call) -> bool:
        return is_vote(call) and getattr(call.request, "term", 0) > server.term

    kill = server.cluster.kill_at(has_new_term, VOTE)
    with awaiting_an_election(server.scene):
        caught = server.until(lambda: kill.caught, "it stands for election")
    server.term = caught[0].request.term
    _keeps_its_vote(server, chosen=1)


def _keeps_its_vote(server: LoneServer, chosen: int, kills: int = 1) -> None:
    for _ in range(kills):
        server.restart()
    rival = 0 if chosen == 2 else 2
    reply = server.vote(rival)
    expected = f"it refuses server {rival}: it has voted for server {chosen} in term {server.term}"
    server.require(not reply.result, expected, "it votes again")
    server.scene.is_in_doubt |= reply.term > server.term  # Its timer was faster than the request.
    server.next_term()
    server.elect(rival)


@_check(points=7, requirement="R3", name="A follower saves entries", outcome=LOSS)
def follower_saves_before_it_replies(scene: Scene) -> None:
    """A follower that is killed right after it has returned True still has the entries."""
    # The new entries' keys; whether their term is over; how many known ones are sent with them.
    rows = (["a", "b"], False, 0), ([""], False, 0), (["c"], True, 1)
    LoneServer(scene).each(rows, _keeps_entries)


def _keeps_entries(server: LoneServer, keys: list[str], are_older: bool, known: int) -> None:
    server.become("follower")
    end = len(server.log)
    server.write(*keys)
    if are_older:
        server.has(server.place(end))  # The term comes first, so the entries must cause a save.
    with server.just_before_a_kill():
        server.take(after=end - known, commit=end)
    _keeps_its_log(server, absent=(len(server.log) + 1, server.log[-1]["term"]))


class _Repair(NamedTuple):
    """How a new leader changes a follower's log. Keys differ in length, so that offsets do too."""

    kept: int  # so many entries stay
    new: list[str]  # the keys of the entries that replace the others
    later: list[str]  # the keys of the entries that then follow, each in a request of its own


@_check(points=5, requirement="R3", name="A repaired log is saved", outcome=LOSS)
def replaced_entries_stay_replaced(scene: Scene) -> None:
    """Entries that a new leader has replaced do not come back at a restart, and later ones stay."""
    server = LoneServer(scene)
    # Of three entries, so many stay, and so many new ones follow: fewer, as many and more.
    server.each([(0, 1), (2, 1), (1, 3)], _keeps_a_repair)
    # A repair can leave a file handle, an offset or a count stale, which only a later save shows.
    # A later save can also make up for a missing one, so the rows above end with their repair.
    shortens = [_Repair(kept=0, new=["x"], later=["d"])]  # The log stays shorter than it was.
    shortens_then_lengthens = [
        _Repair(kept=1, new=["long-x"], later=["d", "e"]),
        _Repair(kept=3, new=["y", "longer-z"], later=["f"]),
    ]
    server.each([shortens, shortens_then_lengthens], _keeps_entries_after_repairs)


def _keeps_a_repair(server: LoneServer, kept: int, new: int) -> None:
    server.log.clear()
    server.next_term()
    server.write(*"abc")
    server.become("follower")
    old_end = server.place(3)
    del server.log[kept:]
    server.write(*"xyz"[:new])
    server.take(after=kept)
    _let_it_save(server)
    _keeps_its_log(server, absent=old_end)


def _keeps_entries_after_repairs(server: LoneServer, *repairs: _Repair) -> None:
    server.log.clear()
    server.next_term()
    server.write(*"abc")
    server.become("follower")
    for repair in repairs:
        server.next_term()
        del server.log[repair.kept :]
        server.write(*repair.new)
        server.take(after=repair.kept)
        _let_it_save(server)
        # These have the repair's term, since a new term may make a server save everything.
        for key in repair.later:
            end = len(server.log)
            server.write(key)
            server.take(after=end)
    _let_it_save(server)
    beyond_the_end = len(server.log) + 1, server.term  # where an entry that is saved twice shows
    origin = "which it accepted between a repair and the kill"
    _keeps_its_log(server, absent=beyond_the_end, origin=origin)


def _let_it_save(server: LoneServer) -> None:
    """Send a few heartbeats, since a save that is only late is for another check."""
    for _ in range(3):
        server.append(server.place(len(server.log)))
        pass_time(Times().often)


def _keeps_its_log(server: LoneServer, absent: Place, origin: str = "as before the kill") -> None:
    server.restart()
    last = server.place(len(server.log))
    expected = "its log ends with entry {} of term {}, {}".format(*last, origin)
    server.require(server.has(last), expected, "it refuses a heartbeat that follows this entry")
    seen = "it accepts a heartbeat that follows entry {} of term {}".format(*absent)
    server.require(not server.has(absent), expected, seen)


@_check(points=6, requirement="R4", name="A leader saves its entry", outcome=LOSS)
def leader_saves_its_own_entry(scene: Scene) -> None:
    """A write that a leader has committed with one follower survives on the leader's disk."""
    store = Store(scene, down=[2])
    key = new_key(scene)
    store.other.set(key, "a").send()
    leader = store.leader()
    store.kill(leader, 1 - leader)
    store.doubt_after_write(key)
    store.cluster.start(leader, 2)
    store.require_kept({key: "a"}, f"server {leader} has saved the entry that it has counted")


@_check(points=4, requirement="R5", name="A restart commits nothing", outcome=DIVERGENCE)
def restart_applies_only_what_is_committed(scene: Scene) -> None:
    """A server restarts as a follower, prints its term, and applies only what is committed."""
    server = LoneServer(scene)
    server.write(*"abc")
    server.take(commit=1)
    _let_it_save(server)
    server.become("leader")
    server.restart()
    first = server.until(server.watch(1, VOTE, APPEND), "it stands for election")[0]
    server.each([(0, "", "bc"), (1, "a", "bc"), (2, "b", "c")], _applies)
    scene.note_step("look at its first request and its printed lines after the restart")
    require(hasattr(first, "candidate_id"), "a leader restarts as a follower", f"it sends {APPEND}")
    # Its election tells which term it has loaded.
    server.cluster[1].expect(rf"\b{first.term - 1}\b", "it prints its term at the restart", 1)


def _applies(server: LoneServer, commit: int, last_applied: str, uncommitted: str) -> None:
    if commit:
        server.next_term()
        server.take(after=3, commit=commit)
        server.await_value(1, last_applied)
    for key in uncommitted:
        reply = server.grader.call("GetVal", key=key)
        server.require(not reply.success, "no value, since the entry is not committed", show(reply))


@_check(points=6, requirement="R1", name="Writes outlive all servers", outcome=LOSS)
def writes_survive_a_kill_of_all(scene: Scene) -> None:
    """After a kill of all servers, a majority rebuilds the store from its data directories."""
    store = Store(scene, down=[2])
    values = {new_key(scene) + text: text for text in TEXTS}
    for key, value in (min(values), "old"), *values.items():
        store.other.set(key, value).send()
    store.restart_all()
    store.require_kept(values, "no write that has returned success is lost")
    scene.note_step("look into the --data-dir of server 0")
    has_files = any(store.cluster.data(0).iterdir())
    require(has_files, "server 0 has files in its --data-dir", "that is empty", certain=True)
