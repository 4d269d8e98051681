"""The names of statements and faults, and shrinking."""

import ast

from labtools.simulation.chance import Faults, Seed
from labtools.simulation.scheduler import Scheduler
from labtools.simulation.shrinking import Attempt, shrink
from labtools.simulation.statements import add_hooks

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
        drawn = [faults.draw(0.5, "loss", faults.occasion("link")[0]) for _ in range(40)]
        return [fault.name if fault else None for fault in drawn]

    all_names = names(None)
    first, *others = filter(None, all_names)
    assert names(others) == [None if name == first else name for name in all_names]


def test_a_variant_of_a_seed_singles_out_a_part_of_what_its_parent_does():
    def chosen(seed):
        return {number for number in range(200) if Seed(seed).chooses(0.5, str(number))}

    assert set() < chosen("14.3.8") < chosen("14.3") < chosen("14")


FAULTS = {f"fault {number}": ("loss", "pause")[number % 2] for number in range(100)}
NEEDED = ["fault 3", "fault 41", "fault 42"]


def attempt(kept):
    if not set(NEEDED) <= set(kept):
        return Attempt(None, steps=1)
    return Attempt({name: FAULTS[name] for name in kept}, steps=1)


def test_shrinking_keeps_just_the_faults_that_are_needed():
    assert shrink(FAULTS, attempt, budget=1000) == NEEDED


def test_shrinking_that_runs_out_of_work_returns_faults_that_still_fail():
    kept = shrink(FAULTS, attempt, budget=15)
    assert set(NEEDED) < set(kept) < set(FAULTS)
