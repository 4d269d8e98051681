"""The answer that the task asks for always passes, whatever habit the gate has assumed.

The gate may mistake a bug for a habit of the program.
"""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from labtools.author import Failed
from labtools.checks.lab01 import client, server
from labtools.checks.lab01 import habits as lab1
from labtools.checks.lab01.protocol import Dialect, Habits
from labtools.checks.lab02.habits import meanings
from labtools.checks.lab04.messages import in_order
from labtools.checks.lab05 import subject
from labtools.checks.lab05.model import Entry
from tests.checks import memory_chord
from tests.checks.memory_udp import World


def run_with(world, check, **habits):
    def scenario(scene):
        vars(scene.known(Habits)).update(habits)
        check(scene)

    world.run(scenario)


@pytest.mark.parametrize("steps", [(0, 0), (1, 0), (0, 1), (2, 2), (1, 300)])
@pytest.mark.parametrize(
    "check",
    [server.file_is_saved, server.late_duplicates_change_nothing, server.early_data_is_not_taken],
)
def test_a_server_may_send_the_tasks_acks_whatever_its_first_ones_were(monkeypatch, check, steps):
    run_with(World(monkeypatch), check, dialect=Dialect(" | ", *steps))


def test_a_client_with_other_numbers_need_not_ignore_the_tasks_ack(monkeypatch):
    takes_both = 'ack[:2] == [b"a", b"%d" % (seqno + 1)]', "int(ack[1]) in (seqno + 1, seqno + 2)"
    world = World(monkeypatch, takes_both)
    run_with(world, client.client_takes_the_awaited_ack_only, client_steps=(2, 2))


@pytest.mark.parametrize("takes_text", [True, False])
def test_a_client_takes_pictures_only_if_it_refuses_text_once_it_starts(monkeypatch, takes_text):
    habits = Habits(takes_pictures=True)
    refusal = None if takes_text else Failed("a start message", "none")
    for name in "SERVER", "CLIENT", "learn", "note_broken":
        monkeypatch.setattr(lab1, name, Mock())
    monkeypatch.setattr(lab1, "learn_client", lambda scene: None)
    monkeypatch.setattr(lab1, "attempt", lambda scene, trial: refusal)
    lab1.gate(Mock(known=lambda kind: habits))
    assert habits.takes_pictures != takes_text


def test_the_words_of_lab_2_keep_their_meaning_if_the_server_has_swapped_them():
    prime = "# is prime\n"
    other = "# is not prime\n"
    assert meanings(for_primes=other, for_others=prime) == {prime: True, other: False}
    assert meanings("no divisors", "divisors: yes") == {"no divisors": True, "divisors: yes": False}


@pytest.mark.parametrize(
    "names, wanted",
    [
        (["text", "delimiter"], ["a b", " "]),
        (["delimited_text", "delimiter"], ["a b", " "]),
        (["delimiter", "text"], [" ", "a b"]),
    ],
)
def test_the_delimiter_of_lab_4_goes_into_its_own_field(names, wanted):
    fields = [SimpleNamespace(name=name, number=number) for number, name in enumerate(names)]
    assert in_order(Mock(input_type=Mock(fields=fields)), ["a b", " "]) == wanted


def test_a_key_that_the_grader_has_removed_to_make_room_need_not_be_found():
    def scenario(scene):
        ring = subject.Ring(scene, nodes=3)
        first = ring.key(9)
        ring.save(first)
        ring.save(ring.key(9))
        assert ring.entries[first] == Entry(was_removed=True)
        ring.judge("find", first)

    keeps_one = memory_chord.changed("if key in texts:", "if key.id in [k.id for k in texts]:")
    assert not memory_chord.failures(keeps_one, [scenario])
