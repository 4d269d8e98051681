"""Entries of lab 6b are written and read in a submission's own form, learned from two of them."""

import pytest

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
