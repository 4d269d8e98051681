"""Which faults a seed has, and how many.

A run with all kinds of faults at once gets nowhere, and a bug may need some kinds to be absent. So
each seed leaves most kinds out (swarm testing: Groce et al., 2012). Kinds that help each other make
up a profile, and the seeds take the profiles in turn. Runs are short, so that a search tries many.

After a change, measure the tables of bugs: python -m tests.benchmarks.search
"""

from dataclasses import dataclass, replace
from typing import Any

from labtools.simulation.cluster.lab import USUAL_SIZE
from labtools.simulation.faults.pauses import Pausing
from labtools.simulation.world.chance import Chance, Seed

ELECTED = "as soon as it leads"
APPENDED = "as it sends a new entry"
COMMITTED = "as it tells of a commit"
ACKNOWLEDGED = "as it answers a write"
ANY_TIME = ""


@dataclass(frozen=True)
class Mix:
    """Unless a comment says otherwise, a number is a probability for each occasion.

    Its seconds are those for the task's timers; see cluster/timing.py.
    `mix_of` hashes the names of these fields, so a new name would change the runs of seeds.
    """

    size: int = USUAL_SIZE  # servers
    seconds: float = 0.0  # of faults, from the first request for a vote on
    pausing: Pausing = Pausing(0, 0, 0)  # noqa: RUF009
    loss: float = 0.0
    delay: float = 0.0
    longest_delay: float = 0.0  # s
    repeat: float = 0.0
    late_copies: float = 0.0  # in a second, of earlier requests between servers
    slow_follower: float = 0.0  # All its replies to one leader are late.
    split_vote: float = 0.0  # A candidate's requests wait for those of a rival.
    stale_vote: float = 0.0  # Votes wait until their candidate stands in a later term.
    stale_reply: float = 0.0  # A follower's replies wait until their leader leads a later term.
    attack: float = 0.0  # on a leader
    moments: tuple[str, ...] = (ANY_TIME,)  # at one of which a leader is attacked
    healing: tuple[float, ...] = (0.0,)  # s for which it stays cut off after the next has come
    comeback: float = 0.0  # The leader before this one is made to stand again.
    lone_candidate: float = 0.0  # A leader is let back, and the candidate for its place is cut off.
    outages: float = 0.0  # in a second, of any server
    requests: float = 0.0  # in a second, of clients
    burst: int = 1  # writes that come at once, at most
    large_value: float = 0.0
    resend: float = 0.0  # of a write that is still in flight, or long done
    lost_answer: float = 0.0  # to a client's write
    probe: float = 0.0  # Clients read at a server whose log or commit index has just changed.
    crash: float = 0.0  # of a server that has just promised something
    broken_save: float = 0.0  # A server crashes when it has just used its disk.
    torn_save: float = 0.0  # It loses its power at the first save of a step; see saves.py.
    half_save: float = 0.0  # It does so at a later one.
    slow_save: float = 0.0  # A thread waits long for the disk, while the others go on.
    deadly: float = 0.0  # the share of all statements at which a server may crash
    silence: float = 0.0  # One server answers no peer after the other faults have ended.
    steady: float = 0.0  # s for which a leader must then keep its majority


_OF_A_LOG = "stale_reply", "comeback", "burst", "large_value", "lost_answer", "probe"
_OF_A_DISK = "resend", "crash", "broken_save", "torn_save", "half_save", "slow_save", "deadly"
_LACKS = {"6": (*_OF_A_LOG, *_OF_A_DISK), "6b": _OF_A_DISK, "6c": ()}

_LOGS_DIFFER = ELECTED, APPENDED, COMMITTED
_LOOKS_HEALTHY = ACKNOWLEDGED, ACKNOWLEDGED, ANY_TIME  # These leave such a leader behind.
_ALL_MOMENTS = *_LOGS_DIFFER, ACKNOWLEDGED, ANY_TIME
_GIVES_UP = 0.1, 2.6  # In that time, a write gives up its wait for a commit.
_LONG = 3.6  # s, a little more than R5 of lab 6b allows for applying an entry
_PAUSINGS = (
    Pausing(0.2, 0.7, 0.005),
    Pausing(0.1, 0.5, 0.03),
    Pausing(0.3, 0.3, 0.03),
    Pausing(0.2, 0.4, 0.15),
    Pausing(0.1, 0.6, 0.6),
    Pausing(0.25, 0.3, 0.6),
)
_LONG_PAUSES = 0.15, 0.6  # s
_AIMED_PAUSINGS = 2 * (
    Pausing(0.6, 0.5, 0.03, is_aimed=True),
    Pausing(0.8, 0.5, 0.15, is_aimed=True),
    Pausing(0.6, 0.3, 0.6, is_aimed=True),
)

# A profile has the values from which a seed picks, by the name of a field of Mix.
_Profile = dict[str, tuple[Any, ...]]
_COMMON: _Profile = {
    "size": (2, 3, 3, 3, 4, 5),
    "seconds": (1, 1.5, 2),
    "longest_delay": (0.02, 0.12, 0.12, 0.6),
    "moments": (_LOGS_DIFFER, _ALL_MOMENTS, _LOOKS_HEALTHY),
    "healing": ((0, 0, 0.1, 0.3), (0, 0.3), (0.1, 0.3)),
}
_ELECTIONS: _Profile = {
    "size": (2, 3, 3, 3, 4, 5, 5),
    "delay": (0, 0, 0.4),
    "repeat": (0, 0, 0.2),
    "late_copies": (0, 5),
    "split_vote": (0, 0.6, 0.9),
    "stale_vote": (0, 0.5),
    "attack": (0.6, 1),
    "moments": ((ELECTED, ANY_TIME),),
    "outages": (0, 0, 1.5),
    "crash": (0.3, 0.6),
}
_RIVALS: _Profile = {  # Two candidates of one term have different logs.
    "size": (3, 3, 3, 5),
    "seconds": (2,),
    "split_vote": (0.9,),
    "outages": (3,),
    "loss": (0, 0.1),
    "requests": (15,),
}
_LEADERS: _Profile = {
    "size": (3, 3, 3, 4, 5),
    "seconds": (1.5, 2, 3),
    "attack": (1,),
    "comeback": (0, 0.5),
    "burst": (1, 2, 3),
    "large_value": (0, 0, 0, 0.7),
    "probe": (0, 0.7),
    "late_copies": (0, 0, 5),
    "slow_follower": (0, 0, 0.5),
    "crash": (0, 0.5, 0.5),
}
_COMEBACK: _Profile = {
    "size": (5,),
    "seconds": (1.2, 2),
    "attack": (1,),
    "moments": ((ELECTED,), (ELECTED, COMMITTED)),
    "healing": ((0,),),
    "comeback": (1,),
    "burst": (4,),
    "stale_reply": (0, 0.6, 0.6),
}
_NETWORK: _Profile = {
    "loss": (0, 0, 0.1, 0.3),
    "delay": (0.1, 0.4),
    "repeat": (0, 0.2),
    "late_copies": (0, 10, 10),
    "slow_follower": (0, 0.6),
    "attack": (0, 1),
    "outages": (0, 1.5),
    "requests": (8, 15),
    "burst": (1, 3),
    "probe": (0, 0.7, 0.7),
    "resend": (0, 0.3),
}
_THREADS: _Profile = {
    "size": (2, 3, 3, 3, 3, 5),
    "pausing": (*_PAUSINGS, *_AIMED_PAUSINGS),
    "outages": (0, 2, 2),
    "delay": (0, 0, 0.4),
    "repeat": (0, 0.2),
    "split_vote": (0, 0.6),
    "attack": (0, 0.6, 1),
    "requests": (3, 15, 15),
    "burst": (1, 3),
    "probe": (0, 0.5),
}
_LATE_THREADS: _Profile = {  # A thread of the leader goes on when another server leads.
    "size": (3,),
    "pausing": (Pausing(0.7, 0.5, 0.8, is_aimed=True, needs_a_cut=True),),
    "attack": (1,),
    "moments": ((ANY_TIME,),),
    "healing": ((0,),),
    "requests": (15,),
    "probe": (0, 0.5),
}
_CLIENTS: _Profile = {
    "size": (2, 3, 3, 3),
    "seconds": (1, 1.5, 2.5),
    "attack": (0, 0.6, 1),
    "moments": (_LOOKS_HEALTHY, _ALL_MOMENTS),
    "healing": ((0, 0.3), _GIVES_UP),
    "requests": (15, 25),
    "burst": (1, 3),
    "resend": (0.5,),
    "lost_answer": (0, 0.4),
    "probe": (0, 0.3),
    "crash": (0, 0, 0.05),
    "steady": (0, _LONG),
}
_CRASHES: _Profile = {
    "size": (3, 3, 3, 3, 5),
    "split_vote": (0, 0, 0.6),
    "attack": (0.6, 0.6, 1),
    "moments": ((ELECTED, APPENDED),),
    "requests": (0, 0, 5),
    "resend": (0, 0.5),
    "late_copies": (0, 5),
    "burst": (1, 2),
    "crash": (0.2, 0.5),
    "deadly": (0, 0, 0.03),
}
_SAVES: _Profile = {
    "size": (2, 3, 3),
    "attack": (0, 1),
    "requests": (5, 15),
    "broken_save": (0.03, 0.1),
}
_HALF_SAVED_VOTES: _Profile = {
    "size": (3,),
    "seconds": (2,),
    "split_vote": (0.7,),
    "attack": (1,),
    "moments": ((ELECTED,),),
    "half_save": (1,),
}
_HALF_SAVED_LOGS: _Profile = {
    "size": (2, 3, 3),
    "slow_follower": (0, 0, 0.5),
    "attack": (0, 0, 1),
    "moments": ((APPENDED,),),
    "requests": (15,),
    "burst": (3,),
    "torn_save": (0, 0.15, 0.15),
    "half_save": (1,),
}
_SAVED_REPAIRS: _Profile = _COMEBACK | {"size": (3,), "stale_reply": (0,), "crash": (0.02,)}
_SLOW_SAVES: _Profile = {
    "size": (2, 3, 3),
    "split_vote": (0, 0.6),
    "attack": (0, 1),
    "requests": (5, 15),
    "slow_save": (0.2, 0.5),
}
_SILENCE: _Profile = {
    "size": (3, 3, 3, 4, 5),
    "seconds": (0.2, 0.7, 0.7, 1.5),
    "attack": (0, 0.6, 0.6),
    "healing": (_GIVES_UP[1:],),  # So the logs still differ when the silence begins.
    "burst": (3,),
    "outages": (0, 0, 1.5),
    "requests": (0, 0, 3),
    "silence": (1,),
    "steady": (1, 1, _LONG),
}
_LONE_CANDIDATE: _Profile = {  # The server with the highest term lacks entries, and is needed.
    "size": (3,),
    "seconds": (1, 1.5),
    "attack": (1,),
    "moments": ((ANY_TIME,),),
    "lone_candidate": (1,),
    "requests": (10,),
    "silence": (1,),
}
_ANYTHING: _Profile = {
    "seconds": (2, 3, 5),
    "pausing": (Mix.pausing, Mix.pausing, *_PAUSINGS),
    "loss": (0, 0, 0, 0.1, 0.3),
    "delay": (0, 0, 0.1, 0.4),
    "repeat": (0, 0, 0, 0.2),
    "late_copies": (0, 0, 5),
    "slow_follower": (0, 0, 0.5),
    "split_vote": (0, 0, 0.6),
    "stale_vote": (0, 0, 0.5),
    "stale_reply": (0, 0, 0.5),
    "attack": (0, 0.6, 1, 1),
    "healing": (*_COMMON["healing"], _GIVES_UP),
    "comeback": (0, 0, 0.5),
    "outages": (0, 0, 1.5),
    "requests": (0, 3, 15),
    "burst": (1, 1, 3),
    "resend": (0, 0.3),
    "lost_answer": (0, 0.4),
    "probe": (0, 0, 0.3),
    "crash": (0, 0, 0, 0.05, 0.3),
    "broken_save": (0, 0, 0.05),
    "deadly": (0, 0, 0.03),
    "silence": (0, 0, 0, 1),
}
_PROFILES_OF_6B = _LEADERS, _NETWORK, _THREADS, _COMEBACK, _CLIENTS, _SILENCE, _ELECTIONS, _ANYTHING
_SCENARIOS = _RIVALS, _LONE_CANDIDATE, _LATE_THREADS
_PROFILES = {
    "6": (_ELECTIONS, _THREADS, _SILENCE, _ELECTIONS, _THREADS, _ANYTHING),
    "6b": (
        *_PROFILES_OF_6B,
        *(_LEADERS, _NETWORK, _THREADS, _COMEBACK),
        *_SCENARIOS,
    ),
    "6c": (
        *_PROFILES_OF_6B,
        *(_CRASHES, _CLIENTS, _SAVES, _SAVED_REPAIRS),
        *(_HALF_SAVED_LOGS, _HALF_SAVED_VOTES, _SLOW_SAVES),
        *_SCENARIOS,
    ),
}


def mix_of(seed: Seed, lab: str, sizes: tuple[int, ...]) -> Mix:
    """Return the mix of a seed for a lab whose clusters may have these sizes."""
    profiles = _PROFILES[lab]
    profile = _COMMON | profiles[(seed.number - 1) % len(profiles)]
    picked = {name: seed.family.pick(values, name) for name, values in profile.items()}
    mix = Mix(**picked)
    if seed.is_variant:
        mix = _varied(mix, seed.chance)
    left_out = list(_LACKS[lab])
    if mix.size not in sizes:
        left_out.append("size")
    if lab == "6":  # Without a log, a leader comes to none of the other moments.
        mix = replace(mix, moments=(ELECTED, ANY_TIME))
    return replace(mix, **{kind: getattr(Mix, kind) for kind in left_out})


def _varied(mix: Mix, chance: Chance) -> Mix:
    """A variant may have fewer servers, and pauses so long that one does the work of many."""
    size = chance.pick((mix.size, min(mix.size, USUAL_SIZE)), "size")
    longest = chance.pick((mix.pausing.longest, *_LONG_PAUSES), "longest pause")
    return replace(mix, size=size, pausing=mix.pausing._replace(longest=longest))
