"""Labs 6 to 6c: keep a busy machine from hiding a bug.

Many test cases pass if nothing bad happens for some time, or need a step to come before a timeout.
A habit of the program, such as a short deadline, can prevent their situation on any machine, and
that is no reason for a doubt. So these test cases measure how long the machine has held them up.
"""

from collections.abc import Callable

from labtools.author import Scene

Delay = Callable[[], float]  # returns the seconds that load has cost since the measurement began

NOTABLE = 0.03  # s of delay that can decide a race with a timer
LONG = 0.3  # s of delay that can make a call time out during a test case
_MOST_WAITS = 5


def wait_with_extensions(
    scene: Scene, wait: Callable[[float], object], seconds: float, delay: Delay
) -> bool:
    """Call `wait(seconds)`, and again for the time that load has taken; tell whether one succeeds.

    A pass is in doubt if the programs have had less than half of these seconds in the end.
    """
    left = seconds
    total_delay = 0.0
    for _ in range(_MOST_WAITS):
        if wait(left):
            return True
        earlier_delay = total_delay
        total_delay = delay()
        left = min(left, total_delay - earlier_delay)
        if left < NOTABLE:
            return False
    scene.is_in_doubt |= left > seconds / 2
    return False
