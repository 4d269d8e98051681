"""Faults planted in lab 5: the rules by which a ring loses nothing, and its lookup."""

from tests.mutants.chord import calls, keys, registry, ring

TESTS = [
    "tests/lab05/test_core.py",
    "tests/lab05/test_registry.py",
    "tests/lab05/test_newcomers.py",
    "tests/lab05/test_registry_restarts.py",
    "tests/lab05/test_place.py",
    "tests/lab05/test_rules.py",
    "tests/lab05/test_node.py",
    "tests/lab05/test_dialogue.py",
    "tests/lab05/test_joining.py",
    "tests/lab05/test_slow_links.py",
    "tests/lab05/test_runtime.py",
    "tests/lab05/test_watching.py",
    "tests/lab05/test_hostile.py",
    "tests/lab05/test_clients.py",
    "tests/lab05/test_assignment.py",
    "tests/lab05/test_scripts.py",
    "tests/lab05/test_library.py",
    "tests/lab05/test_overload.py",
    "tests/lab05/test_watch.py",
    "tests/lab05/test_leaving.py",
    "tests/lab05/test_simulation.py",
    "tests/lab05/test_faults.py",
    "tests/lab05/test_network.py",
    "tests/lab05/test_releases.py",
]

MUTANTS = ring.MUTANTS + keys.MUTANTS + registry.MUTANTS + calls.MUTANTS
