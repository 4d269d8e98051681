"""The basic job of each of our labs. If the programs cannot do it, the advice begins there.

Each key is a check that tests such a job. Its value has the checks of the parts that the job needs,
which show a cause better than the whole job does. Of a lab's jobs, the first broken one counts.
The table goes by names, so that it also serves a teacher's variation of a lab.
"""

PARTS: dict[str, tuple[str, ...]] = {
    # Lab 1 copies a file.
    "own_programs_survive_a_bad_network": (
        "start_is_acked",
        "data_is_acked",
        "file_is_saved",
        "numbers_begin_at_seqno0",
        "datagram_of_buf_size",
        "client_sends_start",
        "client_sends_file",
        "client_keeps_to_buf_size",
        "client_works_with_the_reference",
    ),
    # Lab 2 tells which numbers are prime.
    "client_prints_all_results": ("command_lines",),
    # Lab 3 carries commands to the workers, and their answers back.
    "own_programs_answer_two_clients": (
        "isprime_is_answered",
        "not_prime_is_answered",
        "gcd_is_answered",
        "each_worker_keeps_to_its_own",
        "workers_work_with_the_reference",
        "server_passes_messages_on",
        "server_works_with_the_reference",
        "command_lines",
        "client_sends_and_prints",
        "every_client_gets_the_answer",
        "two_clients_ask_in_turns",
        "many_commands_in_a_row",
        "client_works_with_the_reference",
    ),
    # Lab 4 has three functions.
    "server_reverses": ("command_lines",),
    "client_reverses": ("command_lines",),
    "server_splits": (),
    "client_splits": (),
    "isprime_is_a_stream": (),
    "client_asks_for_primes": ("each_number_has_an_answer_in_order",),
    # Lab 5 saves a key, and finds it.
    "save_goes_to_the_owner": (
        "command_lines_are_as_assigned",
        "registry_lists_all_nodes",
        "finger_tables_are_right",
        "nodes_ask_the_registry_every_second",
        "lookup_takes_the_farthest_finger",
        "ring_of_one_works",
    ),
    "find_is_the_same_everywhere": ("finger_tables_are_right", "lookup_takes_the_farthest_finger"),
    # Lab 6 elects a leader, which stays.
    "one_leader_is_elected": (
        "address_comes_from_the_config",
        "one_vote_in_a_term",
        "old_terms_are_refused",
        "higher_term_of_a_leader_is_adopted",
        "replies_have_term_and_result",
        "heartbeats_reset_the_timer",
        "timeout_is_random",
        "candidate_asks_every_peer",
        "five_servers_need_three",
        "minority_elects_no_leader",
        "heartbeats_are_sent_every_50_ms",
    ),
    "leader_stays": (
        "old_terms_are_refused",
        "higher_term_of_a_leader_is_adopted",
        "replies_have_term_and_result",
        "heartbeats_reset_the_timer",
        "timeout_is_random",
        "five_servers_need_three",
        "heartbeats_are_sent_every_50_ms",
    ),
    # Lab 6b elects a leader, and copies a write to all servers.
    "leader_is_elected_and_replaced": ("elections_keep_their_rules",),
    "value_is_set_and_read": (),
    "followers_apply_in_order": (),
    # Lab 6c keeps a write through a crash.
    "writes_survive_a_kill_of_all": (
        "term_is_saved",
        "follower_saves_before_it_replies",
        "leader_saves_its_own_entry",
        "restart_applies_only_what_is_committed",
    ),
}
