"""A server's disk in memory, for the simulations: it does what `Disk.save` of storage.py does."""

import copy

from tests.lab06.core import protocol


def write(disk, unsaved) -> None:
    """Write a change to the disk."""
    disk.current_term = unsaved.current_term
    disk.voted_for = unsaved.voted_for
    disk.versions = unsaved.versions
    if unsaved.record:
        disk.record = unsaved.record
    if unsaved.installed:
        disk.snapshot = copy.deepcopy(unsaved.installed)
        disk.log = []
    if unsaved.entries:
        disk.log[unsaved.first_index - disk.snapshot.index - 1 :] = unsaved.entries
    if changes := unsaved.compacted:
        kept = disk.log[changes.index - disk.snapshot.index :]
        sessions = {
            client: sequence
            for client, sequence in disk.snapshot.sessions.items()
            if client not in changes.sessions
        }
        results = {
            client: result for client, result in disk.snapshot.results.items() if client in sessions
        }
        values = disk.snapshot.values | changes.values
        disk.snapshot = protocol.Snapshot(
            changes.index,
            changes.term,
            {key: value for key, value in values.items() if value is not None},
            sessions | changes.sessions,
            results | changes.results,
        )
        disk.log = kept
