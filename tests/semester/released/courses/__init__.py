"""What teachers did with earlier graders. A test goes on from there with `teacher.resume`.

Only __main__.py runs these functions, so a change here reaches the tests once it has run again.
"""

# Importing a module registers its courses.
from tests.semester.released.courses import format_15, formats_10_to_14, up_to_format_9
from tests.semester.released.courses.registry import COURSES

__all__ = ["COURSES", "format_15", "formats_10_to_14", "up_to_format_9"]
