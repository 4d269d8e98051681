"""Rules that a search goes on past (`--ignore`), and what can then no longer be judged.

A finding must not be a mere consequence of an ignored bug, such as two leaders after a second vote.
So a run that has broken an ignored rule goes on only with the rules that do not rest on it. But no
rule sees every wrong step: a follower can spoil its log without a message that shows it. What can
follow from such an unseen step is judged in no run.

    after this ignored bug                              the rest of the run judges
    a wrong answer to a client                          all that it did before
    an exception in GetLeader or GetVal                 terms, votes, logs and answers
    a wrong vote, leader, commit or log                 only how each server treats terms and votes
    a wrong term, another exception, an exit or a hang  nothing
"""

import re
from collections.abc import Collection

from labtools.common.words import has_words
from labtools.rules.task import WRITES
from labtools.rules.violations import Requirement as Raft
from labtools.simulation.judging.findings import Finding, Health

_Rule = Raft | Health
_ALL: list[_Rule] = [*Raft, *Health]
_AROUND_A_RULE = re.compile(r"^\s*FAIL\s+|, after \d+ runs?\s*$")  # in a finding's first line
_CLASS_OF_AN_EXCEPTION = re.compile(r"\s*\w+(Error|Exception)\b")
_QUERIES = "GetLeader", "GetVal"

_STANDSTILLS: set[_Rule] = {Health.ELECTS, Health.LEADER_STAYS, Health.COMMITS}
_CRASHES: set[_Rule] = {Health.NO_EXCEPTION, Health.KEEPS_RUNNING}
_TERMS: set[_Rule] = {Raft.STALE_TERM, Raft.HIGHER_TERM, Raft.SAVED_TERM}
# Each of these holds a server only to its own messages, whatever its peers and its log are like.
_ELECTION_STEPS = _TERMS | {Raft.STEP_DOWN, Raft.ONE_VOTE, Raft.MAJORITY, Raft.SAVED_VOTE}
_COMMITS: set[_Rule] = {Raft.COMMIT_BY_MAJORITY, Raft.COMMIT_IN_OWN_TERM}
# To break one of these gives a client a wrong answer, which does the servers no harm.
_ANSWERS: set[_Rule] = {
    Raft.COMMIT_BEFORE_TRUE,
    Raft.APPLY_COMMITTED,
    Raft.READ_WRITTEN,
    Raft.CONFIRM_BY_MAJORITY,
    Raft.CONFIRM_AFTER_COMMIT,
    Raft.LINEARIZABLE,
}
_LOST_WRITES: set[_Rule] = {
    Raft.KEEP_COMMITTED,
    Raft.COMMIT_BEFORE_TRUE,
    Raft.APPLY_COMMITTED,
    Raft.LINEARIZABLE,
}
_OF_A_WRONG_LOG: set[_Rule] = {
    *_LOST_WRITES,
    *_CRASHES,
    Raft.PREVIOUS_ENTRY,
    Raft.KEEP_CONFIRMED,
    Raft.TERM_FIRST,
    Raft.SAVED_LOG,
    Raft.SAVED_OWN_COPY,
    Health.COMMITS,
}
# A leader's votes are counted only when a heartbeat has ended, so its entries are judged before.
_OF_A_WRONG_LEADER: set[_Rule] = {
    Raft.MAJORITY,
    Raft.STEP_DOWN,
    Raft.ONE_LEADER,
    Raft.KEEP_COMMITTED,
}

# By rule: the others that its bug can break in a run in which it is not itself seen to be broken.
_SYMPTOMS: dict[_Rule, set[_Rule]] = {
    Raft.STALE_TERM: {Raft.ONE_LEADER},
    Raft.HIGHER_TERM: _STANDSTILLS,
    Raft.STEP_DOWN: _OF_A_WRONG_LEADER,
    Raft.ONE_VOTE: {Raft.ONE_LEADER, Raft.SAVED_VOTE},
    Raft.MAJORITY: _OF_A_WRONG_LEADER,
    Raft.ONE_LEADER: {Raft.KEEP_COMMITTED},
    Raft.COMMIT_BEFORE_TRUE: {Raft.APPLY_COMMITTED, Raft.LINEARIZABLE},
    Raft.SEND_ENTRIES: _OF_A_WRONG_LOG,
    Raft.PREVIOUS_INDEX: _OF_A_WRONG_LOG,
    Raft.COMMIT_BY_MAJORITY: _LOST_WRITES | _COMMITS | {Raft.CONFIRM_AFTER_COMMIT},
    Raft.COMMIT_IN_OWN_TERM: _LOST_WRITES | {Raft.CONFIRM_AFTER_COMMIT},
    # A follower that commits too much takes that index along when it becomes the leader.
    Raft.APPLY_COMMITTED: _LOST_WRITES | _COMMITS | _CRASHES,
    Raft.READ_WRITTEN: {Raft.APPLY_COMMITTED, Raft.LINEARIZABLE},
    Raft.PREVIOUS_ENTRY: _OF_A_WRONG_LOG,
    Raft.KEEP_CONFIRMED: _OF_A_WRONG_LOG,
    Raft.KEEP_COMMITTED: _OF_A_WRONG_LOG,
    Raft.TERM_FIRST: _LOST_WRITES,
    Raft.SAVED_TERM: {Raft.SAVED_VOTE, Raft.STALE_TERM, Raft.ONE_VOTE, Raft.ONE_LEADER},
    Raft.SAVED_VOTE: {Raft.ONE_VOTE, Raft.ONE_LEADER},
    Raft.SAVED_LOG: _OF_A_WRONG_LOG,
    Raft.SAVED_OWN_COPY: _OF_A_WRONG_LOG,
    Raft.CONFIRM_BY_MAJORITY: {Raft.LINEARIZABLE},
    Raft.CONFIRM_AFTER_COMMIT: {Raft.LINEARIZABLE},
    Health.NO_DEADLOCK: _STANDSTILLS,
    Health.LOOPS_END: _STANDSTILLS,
    Health.ELECTS: _STANDSTILLS,
    Health.LEADER_STAYS: _STANDSTILLS,
}


class UnknownRule(ValueError):
    """Its text lists the rules."""


class Ignoring:
    """Decides which findings of one run count.

    Args:
        names: each is a part of a rule as a finding prints it, such as "votes once".
        lab: that is simulated. A name such as "R4" means no rule of a later one.
    """

    def __init__(self, names: Collection[str], lab: str) -> None:
        self.has_harmed_cluster = False  # Whether it recovers then tells nothing.
        self._exceptions = list(filter(None, map(_exception_named, names)))
        self._named: set[_Rule] = set()
        for name in names:
            self._named.update(rule for rule in _rules_named(name) if rule.lab <= lab)
        self._symptoms: set[_Rule] = set()
        for rule in self._named:
            self._symptoms.update(other for other in _SYMPTOMS.get(rule, ()) if other.lab <= lab)
        self._unjudged = self._named | self._symptoms
        if self._unjudged & _LOST_WRITES:  # A wrong index is reported in the place of those.
            self._unjudged.add(Raft.PREVIOUS_INDEX)

    def passes_over(self, finding: Finding) -> bool:
        """Tell whether a finding does not count. If so, neither will its consequences."""
        text, _, exception = finding.rule.partition(":")
        rule = finding.requirement or Health(text)
        if _may_be_an_early_true(finding) and Raft.COMMIT_BEFORE_TRUE in self._unjudged:
            rule = Raft.COMMIT_BEFORE_TRUE
        is_named = any(has_words(exception, name) for name in self._exceptions)
        if not is_named and rule not in self._unjudged:
            return False
        if rule not in _ANSWERS:
            self.has_harmed_cluster = True
            self._unjudged |= _resting_on(rule, finding)
        return True

    @property
    def rules(self) -> list[str]:
        """The rules that the names mean."""
        exceptions = [f"{Health.NO_EXCEPTION.text}: {name}" for name in self._exceptions]
        return [*_texts(self._named), *exceptions]

    def remarks(self) -> list[str]:
        """Say which rules no run judges."""
        if not self.rules:
            return []
        remark = f"These rules were ignored: {'; '.join(self.rules)}."
        if symptoms := _texts(self._symptoms - self._named):
            remark += f" So were these, which the same bugs can break: {'; '.join(symptoms)}."
        return [remark]


def _may_be_an_early_true(finding: Finding) -> bool:
    """A True that always comes too soon looks like a wrong commit for an entry of an old term."""
    is_of_a_write = finding.call is not None and finding.call.name in WRITES
    return is_of_a_write and finding.requirement is Raft.COMMIT_IN_OWN_TERM


def _resting_on(rule: _Rule, finding: Finding) -> set[_Rule]:
    """Return the rules that a run can no longer judge once this one is broken."""
    if rule is Health.NO_EXCEPTION and _is_in_a_query(finding):
        return set(Health)  # It changes no term and no log, but it may leave a lock held.
    if rule in _TERMS or isinstance(rule, Health):
        # With a wrong term, or a thread that has ended halfway, a server may do anything.
        return set(_ALL)
    return set(_ALL) - _ELECTION_STEPS


def _is_in_a_query(finding: Finding) -> bool:
    rpc = finding.activity.serves if finding.activity else None
    return rpc is not None and rpc.method in _QUERIES


def check_name(typed: str) -> str:
    """Return a name for `Ignoring`, or raise UnknownRule."""
    name = _AROUND_A_RULE.sub("", typed)
    if _exception_named(name) or _rules_named(name):
        return name
    rows = "".join(f"\n  {rule.text}" for rule in _ALL)
    raise UnknownRule(f"no rule has the words {name!r}. Give some words of one of these:{rows}")


def _rules_named(name: str) -> list[_Rule]:
    return [rule for rule in _ALL if has_words(rule.text, name)]


def _exception_named(name: str) -> str:
    """Return "KeyError in vote" for that name, or for "No exception escapes: KeyError in vote"."""
    if _CLASS_OF_AN_EXCEPTION.match(name):
        return name
    rule, _, exception = name.partition(":")
    return exception.strip() if has_words(Health.NO_EXCEPTION.text, rule) else ""


def _texts(rules: set[_Rule]) -> list[str]:
    return [rule.text for rule in _ALL if rule in rules]
