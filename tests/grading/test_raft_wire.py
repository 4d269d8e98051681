"""Entries of lab 6b are written and read in a submission's own form, learned from two of them."""

import pytest
from google.protobuf import descriptor_pb2, descriptor_pool

from labtools.grading.checks.lab06.driver.extras import Extras, Sample
from labtools.grading.checks.lab06.programs.messages import build
from labtools.grading.checks.lab06.spec import AppendEntries
from labtools.grading.checks.lab06b.driver.wire import Template
from labtools.grading.checks.lab06b.spec import Entry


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
        ('e {{ id: "{u}" t: {t} op: "{k} {v}" }}', 'e { id: "a1a1a007" t: 4 op: "x007 5007" }'),
    ],
)
def test_an_entry_is_written_as_the_server_writes_its_own_and_read_back(form, wanted):
    first = form.format(i=0, t=732, k="x901", v="5901", u="a1a1a1a1")
    second = form.format(i=1, t=732, k="x902", v="5902", u="b2b2b2b2")
    template = Template(first, 732, "x901", "5901")
    template.compare(1, second, "x902", "5902")
    assert template.write(9, Entry(4, "x007", "5007")) == wanted
    assert template.term_in(wanted, "x007", "5007") == 4


def test_the_term_of_an_empty_entry_is_read_though_other_fields_are_missing():
    template = Template('e { index: 3 term: 732 key: "x901" value: "5901" }', 732, "x901", "5901")
    assert template.term_in("e { term: 5 }", "", "") == 5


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
    pool, extras = descriptor_pool.DescriptorPool(), Extras()
    pool.Add(file)

    def sample(count, address):
        request = AppendEntries(9, 1, count * count, entries=(Entry(9),) * count)
        return Sample(build(pool.FindMessageTypeByName("M"), 9), request, address)

    for count, value in zip((0, 1, 3), own, strict=True):
        (sent := sample(count, "host:1")).message.more = value
        extras.learn(sent)
    extras.fill(written := sample(2, "host:2"))
    assert written.message.more == wanted
