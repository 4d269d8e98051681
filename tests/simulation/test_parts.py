"""The names of statements and faults, and shrinking."""

import ast

import pytest

from labtools.simulation.search.delta_debugging import Shrinker
from labtools.simulation.world.chance import Faults, Seed
from labtools.simulation.world.hooks import add_hooks
from labtools.simulation.world.scheduler import Scheduler

BEFORE = '''
def vote(self, candidate):
    """Note a vote."""
    if self.voted_for is None:
        self.votes.add(candidate)
    else:
        pass
    self.votes.add(candidate)
'''
AFTER = '''
import logging
def vote(self,candidate):
    print("in vote", self.describe())
    """Note a vote."""
    if (self.voted_for is None):  # a remark
        self.votes.add(candidate)
        for vote in self.votes:
            logging.debug("%s", vote)
    else:
        self.logger.info("no")
    if candidate == 2:
        breakpoint()
    self.votes.add(candidate)
'''


def statements_of(source):
    statements = []
    add_hooks(ast.parse(source), source.split("\n"), "server.py", statements)
    return statements


def test_prints_breakpoints_and_layout_change_no_statement_s_key():
    keys = [statement.key for statement in statements_of(BEFORE)]
    assert len(set(keys)) == 3
    assert [statement.key for statement in statements_of(AFTER)] == keys


def test_a_statement_knows_which_shared_variables_it_changes():
    source = """
def step(self):
    global term
    term += 1
    own = self.log[-1]
    state["role"] = own
    self.next_index[peer] = 0
    self.votes.add(own)
    own.term = term
"""
    changed = [statement.direct_writes for statement in statements_of(source)]
    assert changed == [{"term"}, set(), {"role"}, {"next_index"}, {"votes"}, set()]


def test_a_fault_that_is_taken_away_leaves_the_others_where_they_were():
    def names(allowed):
        faults = Faults(Seed(7), Scheduler(), allowed)
        drawn = [
            faults.draw(0.5, "loss", faults.occasion("link")[0], place="link") for _ in range(40)
        ]
        return [fault.name if fault else None for fault in drawn]

    all_names = names(None)
    first, *others = filter(None, all_names)
    assert names(others) == [None if name == first else name for name in all_names]


def test_a_variant_has_the_slow_statements_of_its_family_but_other_faults():
    def chosen(seed):
        return {number for number in range(200) if seed.chooses(0.5, str(number))}

    def drawn(seed):
        faults = Faults(seed, Scheduler(), None)
        return {number for number in range(200) if faults.draw(0.5, "loss", number, place="link")}

    variant = Seed("14.3").variant(8)
    assert str(variant) == "14.8"
    assert chosen(variant) == chosen(Seed(14)) != chosen(Seed(15))
    assert drawn(variant) != drawn(Seed(14))


def test_a_run_with_only_some_sites_repeats_by_the_names_of_its_faults():
    def happened(allowed, sites):
        faults = Faults(Seed(7), Scheduler(), allowed, sites)
        for number in range(40):
            faults.draw(0.5, "loss", number, place=f"link {number % 2}")
        return {fault.name: fault.site for fault in faults.happened}

    limited = happened(None, {"loss: link 1"})
    assert set(limited.values()) == {"loss: link 1"}
    assert happened(limited, None) == limited


FAULTS = {f"fault {number}": ("loss", "pause")[number % 2] for number in range(100)}


@pytest.mark.parametrize(
    ("needed", "most_tries"),
    [([], 1), (["fault 99"], 2), (["fault 0"], 15), (["fault 3", "fault 41", "fault 42"], 50)],
)
def test_shrinking_keeps_just_the_faults_that_are_needed(needed, most_tries):
    shrinker = Shrinker(FAULTS)
    tries = []
    for kept in iter(shrinker.next_try, None):
        tries.append(kept)
        if set(needed) <= set(kept):
            fewest = kept
            shrinker.accept({name: FAULTS[name] for name in kept})
    assert fewest == needed
    assert len(tries) <= most_tries


def test_shrinking_goes_on_if_a_better_finding_follows_one_without_faults():
    shrinker = Shrinker(FAULTS)
    assert [shrinker.next_try(), shrinker.next_try()] == [[], ["fault 99"]]
    shrinker.accept({})
    shrinker.accept({"fault 99": "pause"})
    assert shrinker.next_try() is None
