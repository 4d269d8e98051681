"""Find the check that a teacher names, by its function or by a title from any release."""

from labtools.catalog import LabId
from labtools.datatypes.results import Test
from labtools.grading.loader import known
from labtools.grading.submissions.folders import LABS

# The titles of earlier releases, each with the function of its check.
_FORMER = {
    "The reference client can send to this server": "server_works_with_the_reference",
    "A session whose client is silent is abandoned, and a new one works": (
        "silent_session_is_abandoned"
    ),
    "The client ends when no server answers": "client_gives_up",
    "An ack that comes again is not taken for the next one": "client_takes_the_awaited_ack_only",
    "The client sends a message again when no ack comes": "client_repeats_what_is_not_acked",
    "This client can send to the reference server": "client_works_with_the_reference",
    "Two clients at the same time get the same results": "two_working_clients",
    "Clients that reset their connections or just go cost no worker": "lost_clients_cost_no_worker",
    "isprime of a prime is answered on the client": "isprime_is_answered",
    "isprime of a composite number is answered on the client": "not_prime_is_answered",
    "isprime is right about small numbers and squares": "small_numbers_and_squares_are_right",
    "1 is not prime": "one_is_not_prime",
    "The answers have the assignment's words": "answers_have_the_given_words",
    "gcd is answered on the client": "gcd_is_answered",
    "Lines of another format change nothing": "other_lines_change_nothing",
    "These workers work with the reference server and client": "workers_work_with_the_reference",
    "Workers that start after the client answer": "workers_may_come_last",
    "This server works with the reference client and workers": "server_works_with_the_reference",
    "This client works with the reference server and workers": "client_works_with_the_reference",
    "The client reverses a text": "client_reverses",
    "The client has a text reversed": "client_reverses",
    "The client splits a text by whitespaces": "client_splits",
    "The client has a text split at its blanks": "client_splits",
    "Clients are served while another's stream is open": "several_clients_at_once",
    "Four streams at once are answered": "four_streams_at_once",
    "connect tells a registry from a node": "client_tells_registry_from_node",
    "get_info on the registry lists all nodes with their ids": "registry_lists_all_nodes",
    "get_info on a node shows its finger table": "finger_tables_are_right",
    "A ring of nine nodes and m=8 works": "larger_ring_works",
    "A ring of seven nodes and m=8 works": "larger_ring_works",
    "Two keys with the same id are both kept": "keys_of_one_id_do_not_collide",
    "Finger tables are right after a node has left": "finger_tables_follow_a_leave",
    "A server takes its address from config.conf": "address_comes_from_the_config",
    "A server prints its address and its first state": "server_tells_where_it_starts",
    "A message of an older term is refused, with the server's own term": "old_terms_are_refused",
    "A request of an older term is refused": "old_terms_are_refused",
    "A heartbeat with a higher term is adopted": "higher_term_of_a_leader_is_adopted",
    "A follower starts an election only when the heartbeats stop": "heartbeats_reset_the_timer",
    "An election begins 150 to 300 ms after the last heartbeat": "heartbeats_reset_the_timer",
    "Never two leaders in a term, however many elections": "never_two_leaders_in_a_term",
    "Two votes of five are no majority, though the others do not answer": "five_servers_need_three",
    "Votes of an election that is over do not count": "late_votes_do_not_count",
    "One server of three elects no leader": "minority_elects_no_leader",
    "A leader sends a heartbeat every 50 ms": "heartbeats_are_sent_every_50_ms",
    "A suspended server answers nothing until its sleep is over": "suspended_server_is_silent",
    "getleader is the same at every server": "all_know_the_leader",
    "Two servers of four commit nothing": "no_commit_without_a_majority",
    "Two servers of three commit": "majority_is_enough",
    "A follower refuses entries that do not fit its log": "follower_refuses_a_gap",
    "A deposed leader drops its uncommitted entry": "conflicting_entries_are_replaced",
}


def checks_called(word: str, lab: LabId, tests: list[Test]) -> list[Test]:
    """Return the rows of a lab's rubric that a word names. The rubric's own titles go first."""
    named = [test for test in tests if word in (test.test, test.name)]
    if named:
        return named
    # A teacher's lab that this run has not loaded may be a variation of any of ours.
    labs = [known.get(lab)] if lab in LABS else known.every()
    checks = (check for known_lab in labs for check in known_lab.checks.values())
    today = {check.test for check in checks if check.name == word}
    return [test for test in tests if test.test in today or test.test == _FORMER.get(word)]
