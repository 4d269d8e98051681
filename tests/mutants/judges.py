"""The tests that judge the changes of each lab, the quickest first."""

# In the order of the labs. "core" of lab 1 is short for tests/lab01/test_core.py.
JUDGES = {
    "udp": """
        core messages fuzz sessions server systems assignment client progress network disk
        files folder permissions leftovers scripts hostile
        tests/all_labs/test_verbose.py::test_lab_1_logs_each_upload
        tests/all_labs/test_addresses.py::test_a_taken_port_is_one_line_naming_it_and_exit_1[lab01_udp/server.py-arguments0]
        tests/all_labs/test_addresses.py::test_a_server_name_that_does_not_resolve_is_one_line[no..name-lab01_udp-more0]
        tests/all_labs/test_fuzz.py
    """,
    "tcp": """
        pool fuzz client wire primes
        assignment scripts hostile network
        tests/all_labs/test_verbose.py::test_lab_2_logs_each_client_and_number
        tests/all_labs/test_addresses.py::test_a_taken_port_is_one_line_naming_it_and_exit_1[lab02_tcp_threads/server.py-arguments1]
        tests/all_labs/test_command_lines.py::test_a_wrong_command_line_is_one_line_on_stderr_and_exit_2
        tests/all_labs/test_fuzz.py
    """,
    "zeromq": """
        core fuzz assignment scripts answers keywords hostile restarts floods network
        tests/all_labs/test_verbose.py::test_lab_3_logs_each_line_and_worker
        tests/all_labs/test_verbose.py::test_lab_3s_workers_log_when_the_server_goes_and_comes_back
        tests/all_labs/test_addresses.py::test_a_host_that_does_not_exist_is_one_line_and_exit_1
        tests/all_labs/test_streams.py::test_a_client_that_cannot_write_ends_with_one_line_and_exit_1
    """,
    "grpc_service": """
        core fuzz threads tests/all_labs/test_encodings.py tests/all_labs/test_cli.py
        tests/all_labs/test_terminal.py tests/all_labs/test_tracebacks.py service assignment scripts
        failures tests/all_labs/test_rpc.py tests/all_labs/test_rpc_addresses.py
        tests/all_labs/test_verbose.py::test_lab_4_logs_each_call
        tests/all_labs/test_command_lines.py tests/all_labs/test_streams.py
        tests/all_labs/test_signals.py tests/all_labs/test_fuzz.py
    """,
    "chord": """
        core registry fuzz newcomers registry_restarts place rules node dialogue joining slow_links
        shared_copies runtime watching hostile clients assignment scripts library overload watch
        leaving simulation faults network reachability upgrade absences names
    """,
    "raft": """
        core replication fuzz storage damage migration snapshots sending forgetting state_machine
        swaps log lost_disks node reads saves times reports timeline lines parts follower_reads
        simulated_servers trust timer restarts names
        tests/lab06/test_simulation.py::test_no_seed_violates_a_property_or_loses_what_was_acknowledged
        service durability hostile faults client library store growth operators commands watch
        assignment scripts
        tests/all_labs/test_verbose.py::test_lab_6_logs_elections_commands_and_peers
    """,
}


def number_of(lab: str) -> int:
    return list(JUDGES).index(lab) + 1


def tests_of(lab: str) -> list[str]:
    folder = f"tests/lab0{number_of(lab)}"
    return [word if "/" in word else f"{folder}/test_{word}.py" for word in JUDGES[lab].split()]
