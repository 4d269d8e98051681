"""The same as `labs grade`."""

import sys

from labtools.grading.commands.grade_class import main

if __name__ == "__main__":
    sys.exit(main())
