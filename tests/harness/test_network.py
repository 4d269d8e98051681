"""What the network's faults do to a message, and what a failure's trace keeps."""

from labtools.author import Record
from labtools.harness.network import Network
from labtools.records import trace

THERE = Record(sender="a", receiver="b")
BACK = Record(sender="b", receiver="a")
OTHER = Record(sender="a", receiver="c")


def network(seed="1"):
    return Network(seed, lambda text: None)


def test_a_cut_loses_both_directions_of_one_link_until_it_is_lifted():
    net = network()
    cut = net.cut("a", "b")
    assert [net.fate(message).lost for message in (THERE, BACK, OTHER)] == [True, True, False]
    assert net.fate(THERE, is_reply=True).lost
    cut.lift()
    assert not net.fate(THERE).lost


def test_a_hold_keeps_only_so_many_replies_and_healing_lets_them_go():
    net = network()
    hold = net.hold(lambda message: message.sender == "a", replies=True, times=1)
    fates = [net.fate(THERE), net.fate(THERE, is_reply=True), net.fate(OTHER, is_reply=True)]
    assert [fate.is_late for fate in fates] == [False, True, False] and hold.caught == [THERE]
    net.heal()
    assert fates[1].gates[0].is_set()


def test_a_seed_repeats_the_fates_of_a_link_whatever_goes_over_the_others():
    def fates(seed, others):
        net = network(seed)
        net.disturb(loss=0.3, duplicate=0.3, delay=0.1)
        found = []
        for _ in range(50):
            for message in others:
                net.fate(message)
            found.append(net.fate(THERE))
        return found

    drawn = fates("1", [])
    assert drawn == fates("1", [OTHER, BACK]) != fates("2", [])
    assert 5 < sum(fate.lost for fate in drawn) < 30
    assert any(fate.copies for fate in drawn)


def test_evidence_from_the_middle_of_a_long_run_is_kept_and_marked():
    recorded = trace.Trace()
    events = [recorded.message("a", "b", str(k)) for k in range(trace.FIRST + trace.LAST + 9)]
    recorded.rename("b", "node 24")
    marked = [event for event in recorded.events([events[trace.FIRST + 4]]) if event.marked]
    assert [(event.text, event.receiver) for event in marked] == [(str(trace.FIRST + 4), "node 24")]
