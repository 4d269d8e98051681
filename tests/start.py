"""The same as `labs ring`, `labs cluster` and `labs watch`."""

import sys
from pathlib import Path

sys.path[0] = str(Path(__file__).resolve().parent.parent)

from labtools.launcher.cli import main  # noqa: E402

if __name__ == "__main__":
    sys.exit(main())
