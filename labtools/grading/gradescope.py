"""The command `python -m labtools.grading.gradescope`, which Gradescope's autograder runs."""

import sys

from labtools.grading.commands.gradescope import main

if __name__ == "__main__":
    sys.exit(main())
