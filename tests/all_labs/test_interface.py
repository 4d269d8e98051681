"""No documented command, flag or name changes unnoticed."""

import pytest

from tests.all_labs.interface import SNAPSHOT, interface


@pytest.mark.slow
def test_the_documented_commands_flags_and_names_are_those_of_the_snapshot():
    stored = SNAPSHOT.read_text("utf-8")
    assert interface() == stored, "if you intend this, run: python -m tests.all_labs.interface"
