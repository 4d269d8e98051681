"""Which rules of the simulation the checks of a Raft lab have already seen broken.

A rule is named as for `labs simulate --ignore`: by words that only its own text has.
"""

import re
from dataclasses import replace

from labtools.common.words import has_words
from labtools.datatypes.failures import Failure
from labtools.datatypes.results import LOST, LabResult

_STALE_TERM = "stale term"
_HIGHER_TERM = "takes a higher term"
_STEP_DOWN = "makes a leader a follower"
_ONE_VOTE = "votes once"
_MAJORITY = "majority of its own term"
_ONE_LEADER = "one leader"
_ELECTS = "elects a leader"
_LEADER_STAYS = "heartbeats go on"
_COMMIT_BEFORE_TRUE = "returned True"
_COMMIT_BY_MAJORITY = "commit needs a majority"
_COMMIT_IN_OWN_TERM = "counts copies"
_COMMITS = "majority commits"
_APPLY_COMMITTED = "apply the committed entries"
_READ_WRITTEN = "what was written"
_PREVIOUS_ENTRY = "previous entry"
_KEEP_CONFIRMED = "keeps the entries"
_KEEP_COMMITTED = "entry is lost"
_TERM_FIRST = "last term first"
_SAVED_TERM = "keeps its term"
_SAVED_VOTE = "keeps its vote"
_SAVED_LOG = "keeps its log"
_SAVED_OWN_COPY = "saves an entry"
_CONFIRM_BY_MAJORITY = "read needs a majority"
_CONFIRM_AFTER_COMMIT = "before it confirms"
_LINEARIZABLE = "linearizable"

# By check or test case: the rules that are broken if it has seen safety violated. If it has only
# failed, the cause may be a timer or a refusal, and a real violation would still be news. A test
# case that is not listed here counts as its check.
IF_UNSAFE = {
    "one_vote_in_a_term": [_ONE_VOTE],
    "old_terms_are_refused": [_STALE_TERM],
    "never_two_leaders_in_a_term": [_ONE_LEADER],
    "five_servers_need_three": [_MAJORITY],
    "late_votes_do_not_count": [_MAJORITY],
    "minority_elects_no_leader": [_MAJORITY],
    "leader_steps_down_for_a_higher_term": [_HIGHER_TERM, _STEP_DOWN],
    "half_of_the_votes_are_too_few": [_MAJORITY],
    "elections_keep_their_rules": [_ONE_VOTE],
    "only_a_higher_term_ends_a_role": [_STALE_TERM, _HIGHER_TERM, _STEP_DOWN],
    "the_rules_also_hold_with_a_log": [_STALE_TERM, _HIGHER_TERM, _ONE_VOTE],
    "leader_is_elected_and_replaced": [_ONE_LEADER],
    "no_commit_without_a_majority": [_COMMIT_BY_MAJORITY],
    "true_means_committed": [_COMMIT_BEFORE_TRUE],
    "followers_apply_in_order": [_APPLY_COMMITTED],
    "waiting_entries_are_committed_later": [_KEEP_COMMITTED],
    "reply_counts_only_for_what_was_sent": [_COMMIT_BY_MAJORITY],
    "follower_refuses_a_gap": [_PREVIOUS_ENTRY],
    "follower_commits_only_confirmed_entries": [_APPLY_COMMITTED],
    "repeated_request_deletes_nothing": [_KEEP_CONFIRMED],
    "conflicting_entries_are_replaced": [_KEEP_CONFIRMED],
    "a_replaced_write_gets_no_true": [_COMMIT_BEFORE_TRUE],
    "no_vote_for_a_shorter_log": [_KEEP_COMMITTED],
    "earlier_terms_are_not_counted": [_COMMIT_BY_MAJORITY, _COMMIT_IN_OWN_TERM],
    "values_survive_the_leader": [_KEEP_COMMITTED],
    "stores_agree_after_faults": [_COMMIT_BEFORE_TRUE, _APPLY_COMMITTED],
    "setval_fails_without_a_leader": [_COMMIT_BEFORE_TRUE],
    "term_is_saved": [_SAVED_TERM],
    "vote_is_saved": [_SAVED_VOTE],
    "own_vote_is_saved": [_SAVED_VOTE],
    "follower_saves_before_it_replies": [_SAVED_LOG],
    "replaced_entries_stay_replaced": [_SAVED_LOG],
    "leader_saves_its_own_entry": [_SAVED_OWN_COPY],
    "restart_applies_only_what_is_committed": [_APPLY_COMMITTED],
    "writes_survive_a_kill_of_all": [_SAVED_LOG],
    "swaps_only_the_expected_value": [_LINEARIZABLE],
    "one_of_two_rivals_swaps": [_LINEARIZABLE],
    "retry_gets_the_first_result": [_LINEARIZABLE],
    "retry_before_the_commit": [_LINEARIZABLE],
    "retry_at_a_new_leader": [_LINEARIZABLE],
    "retry_after_a_restart": [_LINEARIZABLE],
    "confirmed_reads_are_fresh": [_CONFIRM_BY_MAJORITY, _LINEARIZABLE],
    "deposed_leader_does_not_confirm": [_CONFIRM_BY_MAJORITY],
    "new_leader_commits_before_it_confirms": [_CONFIRM_AFTER_COMMIT],
}
# By test case: the rules that are broken if it has failed in any way.
IF_FAILED = {
    "higher_term_of_a_leader_is_adopted": [_HIGHER_TERM],
    "higher_term_in_a_reply_is_adopted": [_HIGHER_TERM],
    "one_leader_is_elected": [_ELECTS],
    "new_leader_after_a_death": [_ELECTS],
    "clusters_of_one_and_five_elect": [_ELECTS],
    "three_of_five_are_enough": [_ELECTS],
    "leader_is_elected_and_replaced": [_ELECTS],
    "leader_stays": [_LEADER_STAYS],
    "heartbeats_go_on_beside_absent_peers": [_LEADER_STAYS],
    "value_is_set_and_read": [_COMMITS],
    "majority_is_enough": [_COMMITS],
    "a_silent_peer_holds_no_write_up": [_COMMITS],
    "lagging_log_is_repaired": [_COMMITS],
    "a_new_leader_repairs_logs": [_COMMITS],
    "missing_key_has_no_value": [_READ_WRITTEN],
    "follower_compares_the_previous_term": [_PREVIOUS_ENTRY],
}
# By the beginning of a remark: a rule that costs no points.
IF_REMARKED = {"RequestVote compares the last index first": _TERM_FIRST}

# These read `Failure.error` and `Failure.stacks`. They take only names that a shell leaves alone.
_EXCEPTION = re.compile(r"(?:\w+\.)*(\w+)(?::|$)", re.ASCII)
_IN_A_SERVER = re.compile(r"Stack trace of server.*?\n  > \S+ in <?(\w+)>? ", re.ASCII | re.DOTALL)
_FAILED_CALLS = "RpcError", "Rendezvous"  # end the names of gRPC's subclasses of RpcError


def to_ignore(lab: LabResult) -> list[str]:
    """Return the rules for a search to go past. Its report must not give hidden checks away."""
    visible = [result for result in lab.results if result.test.visibility == "visible"]
    return _seen_by(replace(lab, results=visible))


def is_seen(lab: LabResult, rule: str) -> bool:
    """Tell whether some check has seen the rule of a finding broken."""
    return any(has_words(rule, name) for name in _seen_by(lab))


def _seen_by(lab: LabResult) -> list[str]:
    names = []
    for result in lab.results:
        for case, status in result.lost_cases.items():
            names += IF_FAILED.get(case, [])
            if status == "unsafe":
                names += IF_UNSAFE.get(case) or IF_UNSAFE.get(result.test.test, [])
        for beginning, name in IF_REMARKED.items():
            if any(remark.startswith(beginning) for remark in result.remarks):
                names.append(name)
        if result.status in LOST:
            names += _exceptions_in(result.failure)
    return list(dict.fromkeys(names))


def _exceptions_in(failure: Failure) -> list[str]:
    """Return the rule for the exception of a server, if a failure shows one."""
    exception = _EXCEPTION.match(failure.error)
    function = _IN_A_SERVER.match("\n".join(failure.stacks))
    if not (exception and function):
        return []
    name = "RpcError" if exception[1].endswith(_FAILED_CALLS) else exception[1]
    return [f"No exception escapes: {name} in {function[1]}"]
