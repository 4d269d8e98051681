"""Which faults a seed has, and how many.

A run with all kinds of faults at once gets nowhere, and a bug may need some kinds to be absent. So
each seed leaves most kinds out (swarm testing: Groce et al., 2012). Runs are short, so that a
search tries many mixes.
"""

from dataclasses import dataclass, fields, replace

from labtools.simulation.chance import Chance, Seed
from labtools.simulation.pauses import Pausing

ELECTED = "as soon as it leads"
APPENDED = "as it sends a new entry"
COMMITTED = "as it tells of a commit"
ACKNOWLEDGED = "as it answers a write"
ANY_TIME = ""

_MOMENTS_WITHOUT_LOG = (ELECTED, ANY_TIME), (ANY_TIME,)
_MOMENTS = (
    (ELECTED, APPENDED, COMMITTED),  # These make logs differ.
    (ELECTED, APPENDED, COMMITTED, ACKNOWLEDGED, ANY_TIME),
    (ACKNOWLEDGED, ACKNOWLEDGED, ANY_TIME),  # These leave a leader behind that looks healthy.
)
_HEALINGS = (0, 0, 0.1, 0.3), (0, 0.3), (0.1, 0.3)
_HEALINGS_WITH_LOG = *_HEALINGS, (0.1, 2.6)  # In that time, a write gives up its wait for a commit.
_SETTINGS = "seconds", "longest_delay", "moments", "healing"  # of a Mix, which are no faults
_OF_LEADERS = "attack", "requests", "lost_answer", "stale_reply"
_PAUSINGS = (
    Pausing(0, 0, 0),
    Pausing(0, 0, 0),
    Pausing(0.2, 0.7, 0.005),
    Pausing(0.1, 0.5, 0.03),
    Pausing(0.3, 0.3, 0.03),
    Pausing(0.2, 0.4, 0.15),
    Pausing(0.1, 0.6, 0.6),
    Pausing(0.25, 0.3, 0.6),
)


@dataclass(frozen=True)
class Mix:
    """Unless a comment says otherwise, a number is a probability for each occasion.

    `mix_of` hashes the names of these fields, so a new name would change the runs of seeds.
    """

    size: int = 3  # servers
    seconds: float = 0.0  # of faults, from the first request for a vote on
    pausing: Pausing = _PAUSINGS[0]
    loss: float = 0.0
    delay: float = 0.0
    longest_delay: float = 0.0  # s
    repeat: float = 0.0
    split_vote: float = 0.0  # A candidate's requests wait for those of a rival.
    stale_reply: float = 0.0  # Replies wait until their receiver is in a later term.
    attack: float = 0.0  # on a leader
    moments: tuple[str, ...] = (ANY_TIME,)  # at one of which a leader is attacked
    healing: tuple[float, ...] = (0.0,)  # s for which it stays cut off after the next has come
    outages: float = 0.0  # in a second, of any server
    requests: float = 0.0  # in a second, of clients
    lost_answer: float = 0.0  # to a client's write
    crash: float = 0.0  # of a server that has just promised something
    deadly: float = 0.0  # the share of the statements at which a server may crash
    lingers: bool = False  # The run goes on until all servers must have applied their entries.


def mix_of(seed: Seed, lab: str, sizes: tuple[int, ...]) -> Mix:
    mix = _mix_of_family(seed.family, lab, sizes)
    kinds = [field.name for field in fields(Mix) if field.name not in _SETTINGS]
    left_out = [kind for kind in kinds if not seed.keeps(kind)]
    # Some bugs of the log need several leaders in a row that nothing else disturbs.
    if lab != "6" and mix.attack and seed.family.number("focus") < 0.35:
        left_out += [kind for kind in kinds if kind not in _OF_LEADERS]
    return replace(mix, **{kind: getattr(Mix, kind) for kind in left_out})


def _mix_of_family(chance: Chance, lab: str, sizes: tuple[int, ...]) -> Mix:
    pick = chance.pick
    has_log = lab != "6"
    has_disk = lab == "6c"
    return Mix(
        size=pick((min(sizes), min(sizes), min(sizes), max(sizes)), "size"),
        seconds=pick((1, 2, 3, 5), "seconds"),
        pausing=pick(_PAUSINGS, "pausing"),
        loss=pick((0, 0, 0, 0.1, 0.3), "loss"),
        delay=pick((0, 0, 0.1, 0.4), "delay"),
        longest_delay=pick((0.02, 0.12, 0.12, 0.6), "longest delay"),
        repeat=pick((0, 0, 0, 0.2), "repeat"),
        split_vote=pick((0, 0, 0.6) if has_log else (0, 0.5, 0.9), "split vote"),
        stale_reply=pick((0, 0, 0.5), "stale reply"),
        attack=pick((0, 0.6, 1, 1), "attack"),
        moments=pick(_MOMENTS if has_log else _MOMENTS_WITHOUT_LOG, "moments"),
        healing=pick(_HEALINGS_WITH_LOG if has_log else _HEALINGS, "healing"),
        outages=pick((0, 0, 1.5), "outages"),
        requests=pick((0, 3, 15) if has_log else (0, 0, 0, 15), "requests"),
        lost_answer=pick((0, 0.4), "lost answer") if has_log else 0,
        crash=pick((0, 0, 0, 0.05, 0.3), "crash") if has_disk else 0,
        deadly=pick((0, 0, 0.03), "deadly") if has_disk else 0,
        lingers=has_log and chance.number("lingers") < 0.1,
    )
