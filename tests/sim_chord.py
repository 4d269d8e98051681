"""The same as `python -m tests.lab05.sim`."""

import sys

from tests.lab05.sim.__main__ import main

if __name__ == "__main__":
    sys.exit(main())
