"""The models and worlds of lab 1, against the plain programs in memory."""

from collections import Counter

import pytest

from labtools.author import Failed, Rule, Unobservable, Unsafe, Wrong
from labtools.grading.checks.lab01 import receiver_model, rules
from labtools.grading.checks.lab01.protocol import Disk
from labtools.grading.checks.lab01.receiver_model import File, Look, Receiver, Seen, Send, Session
from labtools.grading.loader import known
from tests.grading.memory_udp import scene_with
from tests.support.marks import seeds

CHECKS = known.get(1).checks
NEED_PROCESSES = "command_lines", "own_programs_survive_a_bad_network"


def verdicts(seed, *edits, role="server"):
    """Return the checks of a program that fail without an excuse, and the rules' counts."""
    scene, failed, counts = scene_with(seed, *edits, role=role), {}, Counter()
    for name, check in CHECKS.items():
        if name.startswith("client_") == (role == "client") and name not in NEED_PROCESSES:
            try:
                check.function(scene)
            except Failed as failure:
                failed[name] = failure
            counts, scene.counts = counts + scene.counts, Counter()
    return {name: it for name, it in failed.items() if not is_excused(name, failed)}, counts


def is_excused(name, failed):
    causes = set(failed[name].causes or failed) & set(CHECKS[name].excused_by)
    return failed[name].excusable and not isinstance(failed[name], Unsafe) and causes & {*failed}


@pytest.mark.parametrize("seed", seeds(8))
def test_the_right_programs_keep_every_rule_and_each_is_tried(seed):
    (of_server, one), (of_client, two) = verdicts(seed), verdicts(seed, role="client")
    assert not of_server and not of_client
    every = {rule for rule in vars(rules).values() if isinstance(rule, Rule)}
    # These are tried by the scenarios that wait, but no check has them as its own.
    untried = {rule for rule in every if not (one + two)[rule.sentence]}
    assert untried == {rules.STAYS, rules.RETURNS, rules.KEEPS_PACE}


AWAITED = "int(seqno) == session.next_seqno"
HEARS = "if client in sessions:"
IS_NEW = "int(message.split(b'|')[1]) == sessions[client].next_seqno"
AGAIN = "duplicate_data_is_acked_once_saved"


@pytest.mark.parametrize(
    "old, new, check, is_harmful",
    [
        (AWAITED, "int(seqno) <= session.next_seqno", AGAIN, True),
        (AWAITED, "int(seqno) >= session.next_seqno", "early_data_is_not_taken", True),
        (
            AWAITED,
            "seqno == b'%d' % (session.next_seqno % 10**5)",
            "numbers_begin_at_seqno0",
            False,
        ),
        (
            "client not in sessions or sessions[client].start != message",
            "True",
            "late_duplicates_change_nothing",
            True,
        ),
        ("session.data += data", "session.data += data.replace(b'\\r', b'-')", "data_is_raw", True),
        ("sock.recvfrom(BUF_SIZE)", "sock.recvfrom(BUF_SIZE - 1)", "datagram_of_buf_size", False),
        ("save_if_whole(sessions[client])", "", "empty_file_is_saved", False),
        ("ABANDON_AFTER = 3.0", "ABANDON_AFTER = 2.0", "short_silence_is_survived", False),
        *(
            (HEARS, f"if client in sessions and {counts}:", "short_silence_is_survived", False)
            for counts in ("message != sessions[client].start", f"(message[0] == 115 or {IS_NEW})")
        ),
        (
            "del sessions[client]",
            "session.is_finished, session.next_seqno = True, 0",
            "silent_session_is_abandoned",
            False,
        ),
        ("KEEP_FINISHED = 1.0", "KEEP_FINISHED = 0.5", "finished_session_is_kept", False),
        ("KEEP_FINISHED = 1.0", "KEEP_FINISHED = 3.0", "finished_session_is_removed", False),
        (
            "        except TimeoutError:",
            "            else: sock.sendto(b'a | 1', client)\n        except TimeoutError:",
            "data_without_a_session_is_survived",
            False,
        ),
        (
            "del sessions[client]",
            "assert time.monotonic() - sessions.pop(client).last_heard < 5",
            "server_works_with_the_reference",
            False,
        ),
    ],
)
def test_a_bug_of_the_server_costs_the_check_of_its_rule_alone(old, new, check, is_harmful):
    failed, _ = verdicts(0, (old, new))
    assert {name: isinstance(it, Unsafe) for name, it in failed.items()} == {check: is_harmful}


@pytest.mark.parametrize(
    "old, new, check, is_harmful",
    [
        ("buf_size - len(header)]", "buf_size - 8]", "client_keeps_to_buf_size", False),
        ("header + piece,", "header + piece.replace(b'\\r', b'-'),", "client_sends_any_file", True),
        ("{len(data)}", "{len(data) + 1}", "client_sends_start", False),
        ("seqno, sent = 1, 0", "seqno, sent = 2, 0", "client_sends_file", False),
        ("TIMEOUT = 0.5", "TIMEOUT = 1.0", "client_waits_half_a_second", False),
        ('sys.exit("The server does not answer")', "", "client_gives_up_in_the_middle", False),
    ],
)
def test_a_bug_of_the_client_costs_the_check_of_its_rule_alone(old, new, check, is_harmful):
    failed, _ = verdicts(0, (old, new), role="client")
    assert {name: isinstance(it, Unsafe) for name, it in failed.items()} == {check: is_harmful}


OWN_ACK = 'ack[:2] == [b"a", b"%d" % (seqno + 1)]'
TAKES_ANY, LOSSES = "client_takes_the_awaited_ack_only", "client_survives_a_bad_network"


@pytest.mark.parametrize(
    "old, new, first, second",
    [
        (
            "AFTER = 3.0",
            "AFTER = 5.0",
            "silent_session_is_abandoned",
            "busy_server_abandons_sessions",
        ),
        (OWN_ACK, "True", TAKES_ANY, LOSSES),
        (OWN_ACK, 'ack[1] >= b"%d" % (seqno + 1)', TAKES_ANY, LOSSES),
        ("RETRIES = 5", "RETRIES = 0", "client_repeats_what_is_not_acked", LOSSES),
        ("RETRIES = 5", "RETRIES = 6", "client_gives_up", "client_gives_up_in_the_middle"),
    ],
)
def test_a_bug_that_breaks_the_work_of_two_checks_costs_both(old, new, first, second):
    failed, _ = verdicts(0, (old, new), role="client" if first.startswith("client") else "server")
    assert {*failed} == {first, second}
    assert isinstance(failed[first], Unsafe) == (first == TAKES_ANY)


@pytest.mark.parametrize(
    "restart, remarks", [("pass", 0), ("deadline = time.monotonic() + 0.5", 1)]
)
def test_a_timeout_that_old_acks_restart_gets_a_remark(restart, remarks):
    scene = scene_with(0, ("return ack\n", f"return ack\n{' ' * 16}{restart}\n"), role="client")
    CHECKS["client_waits_half_a_second"].function(scene)
    assert scene.remark.call_count == remarks


def test_a_second_bug_is_found_too():
    edits = (AWAITED, "int(seqno) <= session.next_seqno"), ("save_if_whole(sessions[client])", "")
    assert verdicts(0, *edits)[0].keys() == {AGAIN, "empty_file_is_saved"}


FILE = File("a.txt", b"abcd")


def wrong_after(session, step, seen):
    with pytest.raises(Wrong) as caught:
        Receiver().after(receiver_model.State(sessions={FILE: session}), step, seen)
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
def test_a_file_that_may_still_be_written_is_not_corrupt(found, older, is_final, is_corrupt):
    seen = Seen(disk=Disk((), (), found, older, is_final))
    assert bool(wrong_after(Session(2, 1024, awaited=2), Look(FILE), seen).harm) == is_corrupt


@pytest.mark.parametrize(
    "number, passed_after, is_stalled", [(2, 1.0, True), (2, 3.1, False), (1, 1.0, False)]
)
def test_only_a_later_answer_within_the_session_proves_a_stall(number, passed_after, is_stalled):
    seen = Seen(number, passed_after=passed_after)
    wrong = wrong_after(Session(5, 1024, awaited=3), Send(FILE, number, number), seen)
    assert bool(wrong.harm) == wrong.certain == is_stalled


def test_a_session_that_a_busy_grader_has_let_run_out_accuses_no_server():
    with pytest.raises(Unobservable):
        wrong_after(Session(5, 1024, awaited=3), Send(FILE, 3, 3), Seen(3, sent_after=3.2))


def test_an_end_while_older_sessions_run_out_is_not_blamed_on_the_step():
    older = {File(name, b""): Session(1, 1024, awaited=1) for name in "bc"}
    state = receiver_model.State(sessions=older)
    with pytest.raises(Unobservable):
        Receiver().after(state, Send(FILE, 0, 0), Seen(has_ended=True))


def test_the_ack_to_a_start_message_is_no_evidence_for_a_rule_about_data():
    step, state = Send(File("a.txt", b"abcd", fills=True), 0, 0), receiver_model.State()
    after = Receiver().after(state, step, Seen(asks=1, buf_size=1024))
    assert [case.rule for case in Receiver().evidence(after)] == [rules.ACKS_START]
