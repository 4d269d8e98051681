# Shared, so that each lab runs alone: edit lab05_chord/process.py, then run `make copies`.
"""Not part of the lab: programs written against version 1.0.0 import these names from here."""

from cli import STOP_SIGNALS, end_on_signal, say
from shell import console

__all__ = ["STOP_SIGNALS", "console", "end_on_signal", "say"]
