"""Generated semesters, which hold `labs grade` to the rules in docs/teachers/reports.md.

test_rules  the steps of a course
semester    what each run must do; begin reading here
advice      following the printed advice ends a hold, and harms nobody else
replay      the same files give the same marks, in whatever order they were written
marks       the rules on rows, as a model that shares no code with the grader
cells       the same for the rules on cells
systems     small models of Moodle, Canvas and a class list: their exports and imports
course      the teacher's folder and clock
"""

import pytest

pytest.register_assert_rewrite(*(f"{__name__}.{name}" for name in ("semester", "advice", "replay")))
