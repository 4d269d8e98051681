"""Find threads that can never go on: they wait for each other, or for one that never lets go.

What is said of threads here holds for the tasks of asyncio too.
"""

from collections.abc import Callable, Iterable, Sequence

from labtools.simulation.world.scheduler import Activity


def find(
    tasks: Iterable[Activity], seconds: float, must_end: Callable[[Activity], bool]
) -> list[Activity]:
    """Return a thread that is stuck, and then each one that the one before it waits for.

    The list ends with a thread that it has already, or that has ended, loops, or keeps a lock.

    Args:
        seconds: how long each of them must have waited or looped.
        must_end: tells whether a thread is one that a right program lets end soon. Only such a
            thread proves that a loop, or a lock that another thread might release, is no design.
    """
    stuck = _stuck(tasks, seconds)
    known = set(stuck)
    chains = [_chain(task, known) for task in stuck]
    proven = [chain for chain in chains if _is_certain_circle(chain) or must_end(chain[0])]
    return min(proven, key=len, default=[])


def _now(task: Activity) -> float:
    return task.process.around.scheduler.now


def _holders(task: Activity) -> Sequence[Activity]:
    return task.obstacle.holders() if task.obstacle else []


def _is_kept_out(task: Activity, seconds: float) -> bool:
    return task.obstacle is not None and _now(task) - task.obstacle.taken >= seconds


def _stuck(tasks: Iterable[Activity], seconds: float) -> list[Activity]:
    old = [task for task in tasks if _now(task) - task.since >= seconds]
    stuck = [task for task in old if _holders(task) or task.is_looping]
    while True:
        known = set(stuck)
        # A thread is not stuck if any of those that it waits for can go on.
        still = [
            task
            for task in stuck
            if _is_kept_out(task, seconds)
            or all(holder.is_done or holder in known for holder in _holders(task))
        ]
        if len(still) == len(stuck):
            return stuck
        stuck = still


def _chain(first: Activity, stuck: set[Activity]) -> list[Activity]:
    chain = [first]
    while chain[-1] in stuck and chain[-1] not in chain[:-1] and _holders(chain[-1]):
        chain.append(_holders(chain[-1])[0])
    return chain


def _is_certain_circle(chain: list[Activity]) -> bool:
    is_circle = len(chain) > 1 and chain[0] is chain[-1]
    return is_circle and all(task.obstacle and task.obstacle.is_certain for task in chain)
