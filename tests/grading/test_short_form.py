"""Of many lines behind a failure, one screen keeps those that the wrong answer came from."""

import io

import pytest

from labtools.grading.runner import short_form
from labtools.grading.runner.line_log import LineLog
from labtools.grading.runner.source import Sources


@pytest.mark.parametrize("origin", ["index = 0", "request.commit = 0", "self.term = 0"])
def test_a_plain_assignment_that_is_sent_wins_over_lines_that_are_not(tmp_path, origin):
    others = [f"log({number})" for number in range(30)]
    body = [origin, *others, "request.index = index", "send(request, self.term)"]
    (tmp_path / "a.py").write_text("\n    ".join(["def beat(self, request, index):", *body]))
    ran = [f"{number}\t{number}\ta.py\tserver\tframe\t\n" for number in range(2, len(body) + 2)]
    log = LineLog(io.BytesIO("".join(ran).encode()), Sources(tmp_path), set())
    log.read()
    latest_first = reversed(log.roots[0].rows)
    chosen = short_form.choose(dict.fromkeys(latest_first, 0.25), log)
    assert origin in [row.statement.text for row in chosen] and len(chosen) < 20
