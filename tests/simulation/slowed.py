"""Give our plain solutions and designs the timers of another course."""

import re

# Each pattern has what comes before a number, and that number.
TIMEOUTS = re.compile(
    r"(\((?=0\.150?, 0\.3)|(?<=0\.15), |(?<=0\.150), |randint\((?=150, )|(?<=\(150), "
    r"|(?:MIN|MAX|SHORTEST|LONGEST)_TIMEOUT = |self\.heard < )([\d.]+)"
)
HEARTBEATS = re.compile(r"(HEARTBEAT\w* = |news\.wait\(\), |kick\.wait\()([\d.]+)")


def slow_down(folder, timeouts, heartbeats):
    """Multiply a program's timers by these factors. Its deadlines and its polling stay."""
    multiply(folder, TIMEOUTS, timeouts)
    multiply(folder, HEARTBEATS, heartbeats)
    return folder


def multiply(folder, pattern, factor):
    changes = 0
    for path in folder.glob("*.py"):
        text, count = pattern.subn(rf"\g<1>{factor} * \2", path.read_text())
        path.write_text(text)
        changes += count
    assert changes, f"{folder} has no timer like {pattern.pattern}"
