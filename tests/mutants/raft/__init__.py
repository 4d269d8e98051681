"""Faults planted in lab 6: the rules of Raft, and what its driver and its disk promise."""

from tests.mutants.raft import calls, core, data, server

TESTS = [
    "tests/lab06/test_core.py",
    "tests/lab06/test_replication.py",
    "tests/lab06/test_storage.py",
    "tests/lab06/test_damage.py",
    "tests/lab06/test_migration.py",
    "tests/lab06/test_snapshots.py",
    "tests/lab06/test_sending.py",
    "tests/lab06/test_forgetting.py",
    "tests/lab06/test_state_machine.py",
    "tests/lab06/test_swaps.py",
    "tests/lab06/test_log.py",
    "tests/lab06/test_lost_disks.py",
    "tests/lab06/test_node.py",
    "tests/lab06/test_reads.py",
    "tests/lab06/test_saves.py",
    "tests/lab06/test_times.py",
    "tests/lab06/test_reports.py",
    "tests/lab06/test_timeline.py",
    "tests/lab06/test_lines.py",
    "tests/lab06/test_parts.py",
    "tests/lab06/test_simulated_servers.py",
    "tests/lab06/test_simulation.py::test_no_seed_violates_a_property_or_loses_what_was_acknowledged",
    "tests/lab06/test_service.py",
    "tests/lab06/test_durability.py",
    "tests/lab06/test_hostile.py",
    "tests/lab06/test_faults.py",
    "tests/lab06/test_client.py",
    "tests/lab06/test_library.py",
    "tests/lab06/test_store.py",
    "tests/lab06/test_growth.py",
    "tests/lab06/test_operators.py",
    "tests/lab06/test_watch.py",
    "tests/lab06/test_assignment.py",
    "tests/lab06/test_scripts.py",
    "tests/all_labs/test_verbose.py::test_lab_6_logs_elections_commands_and_peers",
]

MUTANTS = core.MUTANTS + server.MUTANTS + calls.MUTANTS + data.MUTANTS
