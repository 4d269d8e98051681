"""The scenarios of lab 1, against the plain programs in memory."""

import pytest

from labtools.author import Failed, NotReached, Spoiled, Unsafe
from labtools.checks.lab01.disk import Target
from labtools.checks.lab01.fake_client import FIRST, START, FakeClient, Server
from labtools.checks.lab01.protocol import STALLED
from labtools.grading.loader import known
from tests.checks.memory_udp import World

CHECKS = known.get(1).checks
NEED_PROCESSES = {"command_lines", "own_programs_survive_a_bad_network"}
AWAITED = "int(seqno) == session.next_seqno"
HEARS = "if client in sessions:"
OPENS = "client not in sessions or sessions[client].start != message"
IS_NEW = "int(message.split(b'|')[1]) == sessions[client].next_seqno"
STORES = "session.data += data"
REMOVES = "del sessions[client]"
ANY_FINISHED = "any(it.is_finished for it in sessions.values())"
IGNORES_DUPLICATES = " and client in sessions:", f" and client in sessions and {IS_NEW}:"
IGNORES_FINISHED = "_, seqno, data =", "if session.is_finished: raise OSError\n    _, seqno, data ="
OWN_ACK = 'ack[:2] == [b"a", b"%d" % (seqno + 1)]'

# By check: edits that fail it in its deciding steps.
HARMFUL = {
    "duplicate_data_is_acked_once_saved": [(AWAITED, "int(seqno) <= session.next_seqno")],
    "early_data_is_not_taken": [(AWAITED, "int(seqno) >= session.next_seqno")],
    "late_duplicates_change_nothing": [(OPENS, "True")],
    "data_is_raw": [(STORES, f"{STORES}.replace(b'\\r', b'-')")],
    "client_sends_any_file": [("header + piece,", "header + piece.replace(b'\\r', b'-'),")],
    "client_takes_the_awaited_ack_only": [
        (OWN_ACK, "True"),
        (OWN_ACK, 'ack[1] >= b"%d" % (seqno + 1)'),
    ],
    "client_survives_a_bad_network": [(OWN_ACK, "True")],
}
HARMLESS = {
    "numbers_begin_at_seqno0": [(AWAITED, f"{AWAITED} % 2**16")],
    "data_is_raw": [
        (AWAITED, f"{AWAITED} and not session.data.endswith(data)"),
        (STORES, f"{STORES}.rstrip(bytes(1))"),
    ],
    "datagram_of_buf_size": [("sock.recvfrom(BUF_SIZE)", "sock.recvfrom(BUF_SIZE - 1)")],
    "empty_file_is_saved": [("save_if_whole(sessions[client])", "")],
    "two_clients_at_once": [
        ('if message.startswith(b"s"):\n', "if message[0] == 115 and len(sessions) < 4:\n")
    ],
    "data_without_a_session_is_survived": [(" and client in sessions:", ":")],
    "server_works_with_the_reference": [
        ("Path(session.filename).name", "session.filename.lower()")
    ],
    "silent_session_is_abandoned": [(REMOVES, "session.is_finished, session.next_seqno = True, 0")],
    "busy_server_abandons_sessions": [("AFTER = 3.0", "AFTER = 5.0")],
    "short_silence_is_survived": [
        ("AFTER = 3.0", "AFTER = 2.0"),
        (HEARS, "if client in sessions and message != sessions[client].start:"),
        (HEARS, f"if client in sessions and (message[0] == 115 or {IS_NEW}):"),
    ],
    "finished_session_is_kept": [("FINISHED = 1.0", "FINISHED = 0.5")],
    "finished_session_is_removed": [("FINISHED = 1.0", "FINISHED = 3.0")],
    "client_sends_start": [("{len(data)}", "{len(data) + 1}"), ("| {name}", "| {name.split()[0]}")],
    "client_sends_file": [("seqno, sent = 1, 0", "seqno, sent = 2, 0")],
    "client_sends_any_file": [("sent < len(data):", "sent < len(data) - 1:")],
    "client_keeps_to_buf_size": [("buf_size - len(header)]", "buf_size - 9]")],
    "client_takes_the_awaited_ack_only": [(OWN_ACK, "int(ack[1]) > seqno")],
    "client_repeats_what_is_not_acked": [("RETRIES = 5", "RETRIES = 0")],
    "client_waits_half_a_second": [
        ("TIMEOUT = 0.5", "TIMEOUT = 1.0"),
        ("return ack\n", f"return ack\n{' ' * 16}deadline = time.monotonic() + 0.5\n"),
    ],
    "client_gives_up": [("RETRIES = 5", "RETRIES = 6"), ("RETRIES = 5", "RETRIES = 3")],
    "client_gives_up_in_the_middle": [('sys.exit("The server does not answer")', "")],
}


# The checks that a task drops, and the edits of its solution.
LACKING = {
    "numbers_begin_at_seqno0": [("int(total_size), int(seqno0) + 1", "int(total_size), 1")],
    "empty_file_is_saved": [
        ("    if client not in", "    assert int(total_size)\n    if client not in"),
        ("    buf_size = int(", "    assert data\n    buf_size = int("),
    ],
    "small_and_large_files_are_saved": [(STORES, f"{STORES}; assert len(session.data) < 65536")],
    "client_sends_any_file": [("sent = 1, 0", "sent = 1, 0; assert 0 < len(data) < 65536")],
    "duplicate_start_is_acked": [(OPENS, "client not in sessions or 1 / 0")],
    "late_duplicates_change_nothing": [(OPENS, "True")],
    "two_clients_at_once": [
        (HEARS, f"if sessions.keys() - {{client}}: continue\n{' ' * 12}{HEARS}")
    ],
    "busy_server_abandons_sessions": [
        ("        remove_silent(sessions)\n", ""),
        ("TimeoutError:\n            pass", "TimeoutError:\n            remove_silent(sessions)"),
    ],
    "data_without_a_session_is_survived": [(" and client in sessions:", ":")],
    "client_takes_the_awaited_ack_only client_survives_a_bad_network": [(OWN_ACK, "True")],
}


def run_check(world, name, dropped=()):
    for number in range(1 + len(CHECKS[name].scenarios)):
        world.run(CHECKS[name].steps(number), dropped)


def failure_of(monkeypatch, name, *edits):
    with pytest.raises(Failed) as caught:
        run_check(World(monkeypatch, *edits), name)
    return caught.value


@pytest.mark.parametrize("dropped", ["", *LACKING])
def test_the_right_programs_of_a_task_pass(monkeypatch, dropped):
    world = World(monkeypatch, *LACKING.get(dropped, []))
    for name in sorted(CHECKS.keys() - NEED_PROCESSES - set(dropped.split())):
        run_check(world, name, dropped.split())


@pytest.mark.parametrize(
    "name, edit, is_harmful",
    [
        (name, edit, bugs is HARMFUL)
        for bugs in (HARMFUL, HARMLESS)
        for name in bugs
        for edit in bugs[name]
    ],
)
def test_a_bug_costs_the_check_of_its_rule(monkeypatch, name, edit, is_harmful):
    failed = failure_of(monkeypatch, name, edit)
    assert (isinstance(failed, Unsafe), failed.notes.set_up_by) == (is_harmful, None)


@pytest.mark.parametrize("stalls", [False, True])
@pytest.mark.parametrize(
    "edit",
    [
        ("        remove_silent(sessions)\n", f"        if {ANY_FINISHED}: return\n"),
        (HEARS, f"if {ANY_FINISHED}: continue\n{' ' * 12}{HEARS}"),
        (STORES, f"{STORES}; assert len(seqno) < 5"),
    ],
)
def test_a_stall_is_one_that_the_duplicates_have_caused(monkeypatch, edit, stalls):
    """The bug `forgets` stalls only concurrent transfers: the test case that `edit` also fails."""
    forgets = OPENS, f"{OPENS} or len(sessions) > 2 and sessions[client].next_seqno == 3"
    edits = [edit, forgets] if stalls else [edit]
    failed = failure_of(monkeypatch, "files_survive_a_bad_network", *edits)
    assert failed.harm == (STALLED if stalls else "")


@pytest.mark.parametrize("kept_for", [0.0, 0.5, 1.0])
@pytest.mark.parametrize("edits", [[], [(OPENS, "True")], [IGNORES_FINISHED]])
def test_ignored_duplicates_excuse_only_a_server_that_keeps_sessions(monkeypatch, edits, kept_for):
    lifetime = "FINISHED = 1.0", f"FINISHED = {kept_for}"
    edits = [IGNORES_DUPLICATES, lifetime, *edits]
    failed = failure_of(monkeypatch, "finished_session_is_kept", *edits)
    failures = failed, *failed.notes.others
    excuses = [failure.notes.set_up_by or [] for failure in failures]
    is_excused = all("duplicate_data_is_acked_once_saved" in names for names in excuses)
    assert is_excused == (kept_for == 1.0)


def test_a_failure_shows_only_the_steps_of_its_row(monkeypatch):
    edit = 'return f"a | {session.next_seqno}"', 'return f"a | {session.next_seqno % 100}"'
    assert failure_of(monkeypatch, "numbers_begin_at_seqno0", edit).steps[1:] == [
        "client 1 sends `d | 98 | <292 bytes>` -> `a | 99`",
        "client 1 sends `d | 99 | <292 bytes>` -> `a | 0`",
    ]


def failure_at(monkeypatch, found, older=None, is_final=True):
    """Return the failure of a check that expects a file with "abcd", and finds another."""

    def scenario(scene):
        world.files["a.txt"] = older
        target = Target(scene, Server(scene).program, "a.txt", b"abcd")
        world.files["a.txt"] = found
        target.expect_saved()

    world = World(monkeypatch)
    monkeypatch.setattr(Target, "_is_done_with", lambda *_: is_final)
    with pytest.raises(Failed) as caught:
        world.run(scenario)
    return caught.value


@pytest.mark.parametrize(
    "found, older, is_final, is_corrupt",
    [
        (b"abab", None, False, True),
        (b"ab", None, True, True),
        (b"ab", None, False, False),
        (b"ab\0\0", None, False, False),
        (b"wxyz", b"wxyz", True, False),
        (b"abyz", b"wxyz", False, False),
        (b"wxyzabcd", b"wxyz", True, True),
    ],
)
def test_a_file_that_may_still_be_written_is_not_corrupt(
    monkeypatch, found, older, is_final, is_corrupt
):
    failure = failure_at(monkeypatch, found, older, is_final)
    assert isinstance(failure, Unsafe) == is_corrupt


@pytest.mark.parametrize(
    "found, seen",
    [
        (b"", "the file is empty"),
        (b"xbcd", "the file has 4 bytes, and already the first byte is wrong"),
        (b"abxd", "the file has 4 bytes, of which the first 2 are right"),
    ],
)
def test_a_corrupt_file_is_described_by_where_it_goes_wrong(monkeypatch, found, seen):
    failure = failure_at(monkeypatch, found)
    assert isinstance(failure, Unsafe)
    assert failure.seen.splitlines()[0] == seen


def test_a_session_that_a_busy_grader_has_let_expire_blames_no_server(monkeypatch):
    def scenario(scene):
        client = FakeClient(Server(scene))
        client.send(START)
        client.send(START)
        world.sleep(3.5)
        client.send(FIRST)

    world = World(monkeypatch)
    with pytest.raises(Spoiled):
        world.run(scenario)


@pytest.mark.parametrize(
    "name, scenario, edits",
    [
        ("busy_server_abandons_sessions", 0, LACKING["busy_server_abandons_sessions"]),
        ("client_waits_half_a_second", 1, HARMLESS["client_waits_half_a_second"][1:]),
    ],
)
def test_a_bug_does_not_pass_because_the_grader_was_held_up(monkeypatch, name, scenario, edits):
    world = World(monkeypatch, *edits)
    sleep = world.sleep
    world.sleep = lambda seconds: sleep(seconds + 0.6 if seconds >= 0.05 else seconds)
    with pytest.raises(NotReached):
        world.run(CHECKS[name].steps(scenario))
