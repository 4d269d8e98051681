"""Generated semesters, which hold `labs grade` to its rules.

test_rules  the steps of a course
semester    the teacher's files, and the invariants of each run
marks       the mark that follows from what a teacher has typed and written
systems     small models of Moodle, Canvas and a class list: their exports and imports
"""

import pytest

pytest.register_assert_rewrite("tests.semester.semesters.semester")
