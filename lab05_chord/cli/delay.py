"""How much a busy machine has delayed the start of a script. Import this before gRPC."""

import time

_idle_at_import = time.monotonic() - time.process_time()


def start_delay() -> float:
    """Return the seconds that this script has waited so far, as for a processor or the disk."""
    return max(0.0, time.monotonic() - time.process_time() - _idle_at_import)
