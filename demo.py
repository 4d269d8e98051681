"""The same as `labs demo`."""

import sys

from labtools.demo.cli import main

if __name__ == "__main__":
    sys.exit(main())
