"""Run the `labs` command to its end."""

import re
import subprocess
import sys

from labtools.catalog import ROOT


def python(*arguments, before=(), cwd=ROOT, **options):
    command = [*before, sys.executable, *map(str, arguments)]
    return subprocess.run(command, cwd=cwd, capture_output=True, text=True, timeout=600, **options)


def labs(*arguments, cwd=ROOT):
    return python("-m", "labtools", *arguments, cwd=cwd)


def score(done):
    """Return the points that `labs check` has given, and those that were possible."""
    points, possible = re.search(r"(?m)^Lab .*?([\d.]+) of ([\d.]+)", done.stdout).groups()
    return float(points), float(possible)
