"""Each bug of the asyncio server does harm, and the right server does not."""

import pytest

from labtools.common.waiting import wait_until
from tests.designs.pipeline6c.test_harm import Follower, edit

pytestmark = pytest.mark.slow


def timer_waits_while(condition):
    """Return an edit that lets the test, and not the machine's speed, decide about timeouts."""
    head = "    def on_timeout(self):\n"
    wait = f"        if {condition}:\n            return self.restart_timer()\n"
    return edit("server.py", head, head + wait)


NO_ELECTIONS = timer_waits_while("True")


def power_cut_before(change):
    """Return an edit that ends the server just before this change to its database."""
    trigger = f"CREATE TEMP TRIGGER cut BEFORE {change} BEGIN SELECT power_cut(); END"
    return edit(
        "server.py",
        "\n    def meta(self):\n",
        '        self.db.create_function("power_cut", 0, lambda: __import__("os")._exit(1))\n'
        f"        self.db.execute({trigger!r})\n"
        "\n    def meta(self):\n",
    )


def restart_after_dying_in(cluster, rpc, **fields):
    call = cluster.begin(rpc, **fields)
    assert wait_until(lambda: call.done() and not cluster.server.running)
    cluster.start()


def test_a_crash_between_delete_and_insert_elects_a_leader_without_a_write(does_harm):
    def votes_against_a_committed_write(cluster):
        # This reply lets server 1 commit x. Before it arrives, server 1 sends x again, with y.
        entries = [{"term": 1}, {"term": 1, "key": "x", "value": "1"}]
        assert cluster.call("AppendEntries", term=1, leader_id=1, entries=entries).success
        entries.append({"term": 1, "key": "y", "value": "2"})
        restart_after_dying_in(cluster, "AppendEntries", term=1, leader_id=1, entries=entries)
        # Server 2 has an empty log, and wins with this vote.
        return cluster.call("RequestVote", term=2, candidate_id=2).result

    power_cut = power_cut_before("INSERT ON log WHEN NEW.idx = 3")
    does_harm(
        "delete-then-insert", votes_against_a_committed_write, edits=[NO_ELECTIONS, power_cut]
    )


def test_counting_a_repeated_vote_elects_a_leader_with_two_of_five(does_harm):
    def leads_a_minority(cluster):
        # Servers 2, 3 and 4 are cut off, and can elect a leader of their own in the same term.
        follower = Follower()
        terms_asked, terms_led = set(), set()

        def answer(peer, rpc, request):
            if peer != 1:
                return None
            (terms_asked if rpc == "RequestVote" else terms_led).add(request.term)
            return follower.answer(rpc, request)

        cluster.answer = answer
        assert wait_until(lambda: terms_led or len(terms_asked) >= 3)
        return bool(terms_led)

    # An election lasts as long as the candidate still asks, or waits for a reply.
    patient_candidate = timer_waits_while("self.tasks or self.role_tasks")
    does_harm("vote-counted-twice", leads_a_minority, size=5, edits=[patient_candidate])


def test_a_crash_between_vote_and_term_elects_two_leaders(does_harm):
    def votes_twice(cluster):
        # In term 1, server 3 votes for server 1, and server 4 for server 2, whose request is slow.
        first = cluster.call("RequestVote", term=1, candidate_id=1)
        restart_after_dying_in(cluster, "RequestVote", term=2, candidate_id=3)
        second = cluster.call("RequestVote", term=1, candidate_id=2)
        return first.result and second.result

    power_cut = power_cut_before("UPDATE OF term ON meta WHEN NEW.term = 2")
    does_harm("vote-then-term", votes_twice, size=5, edits=[NO_ELECTIONS, power_cut])
