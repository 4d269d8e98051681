"""Entries of lab 6b are written and read in a submission's own form, learned from its own."""

import pytest
from google.protobuf import descriptor_pb2, descriptor_pool

from labtools.author import Unobservable
from labtools.checks.lab06.driver.extras import Extras, Sample
from labtools.checks.lab06b.driver.wire import Template
from labtools.rules.messages import build
from labtools.rules.specs.lab6 import AppendEntries
from labtools.rules.specs.lab6b import Entry


def learned(form, terms=(732, 732, 734)):
    """Return the template from entries of these terms. As in protobuf, a 0 is left out."""
    texts = {}
    for i, term in enumerate(terms):
        entry = Entry(term, f"x90{i}", f"590{i}")
        text = form.format(i=i, t=term, k=entry.key, v=entry.value, u=f"a{i}" * 4)
        texts[i + 1, entry] = text.replace(" index: 0", "")
    return Template(texts)


@pytest.mark.parametrize(
    "form, wanted",
    [
        ('e {{ term: {t} key: "{k}" value: "{v}" }}', 'e { term: 4 key: "x007" value: "5007" }'),
        ('e: "set {k} {v} {t}"', 'e: "set x007 5007 4"'),
        ('e {{ index: {i} term: {t} op: "{k}={v}" }}', 'e { index: 8 term: 4 op: "x007=5007" }'),
        (
            'e {{ id: "ab{v}cdef" epoch: {t} k: "{k}" }}',
            'e { id: "ab5007cdef" epoch: 4 k: "x007" }',
        ),
        ('e {{ id: "{u}" t: {t} op: "{k} {v}" }}', 'e { id: "a0a00409" t: 4 op: "x007 5007" }'),
    ],
)
def test_an_entry_is_written_as_the_server_writes_its_own_and_read_back(form, wanted):
    template = learned(form)
    assert template.write(9, Entry(4, "x007", "5007")) == wanted
    assert template.term_in(wanted, "x007", "5007") == 4


def test_the_term_of_an_empty_entry_is_read_though_other_fields_are_missing():
    assert learned('e {{ index: {i} term: {t} k: "{k}" }}').term_in("e { term: 5 }", "", "") == 5
    assert learned('e: "{i} {t} {k} {v}"').term_in('e: "5"', "", "") == 5


def test_only_a_second_term_tells_a_small_term_from_a_constant():
    form = 'e {{ kind: 1 term: {t} op: "{k} {v}" }}'
    assert learned(form, (1, 1, 2)).term_in('e { kind: 1 term: 4 op: "k v" }', "k", "v") == 4
    with pytest.raises(Unobservable):
        learned(form, (1, 1, 1))


@pytest.mark.parametrize(
    "kind, own, wanted",
    [
        ("TYPE_BOOL", [False, True, True], True),
        ("TYPE_INT64", [0, 1, 3], 2),
        ("TYPE_INT64", [5, 17, 4], 0),
        ("TYPE_STRING", ["raft"] * 3, "raft"),
        ("TYPE_STRING", ["host:1"] * 3, "host:2"),
    ],
)
def test_a_further_field_is_filled_as_the_server_fills_it(kind, own, wanted):
    fields = [dict(name=f"n{i}", number=i, type="TYPE_INT64") for i in range(1, 6)]
    fields.append(dict(name="more", number=7, type=kind))
    file = descriptor_pb2.FileDescriptorProto(name="a", message_type=[dict(name="M", field=fields)])
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    extras = Extras()

    def sample(count, address):
        request = AppendEntries(9, 1, count * count, entries=(Entry(9),) * count)
        return Sample(build(pool.FindMessageTypeByName("M"), 9), request, address)

    for count, value in zip((0, 1, 3), own, strict=True):
        sent = sample(count, "host:1")
        sent.message.more = value
        extras.learn(sent)
    written = sample(2, "host:2")
    extras.fill(written)
    assert written.message.more == wanted
