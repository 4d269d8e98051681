"""Not part of the lab: programs written against version 1.0.0 import these names from here."""

from store import BATCH_BYTES, DEMOTION, MISSING, REQUESTS_KEPT, batches, demoted, version_of

OPERATIONS_KEPT = REQUESTS_KEPT

__all__ = [
    "BATCH_BYTES",
    "DEMOTION",
    "MISSING",
    "OPERATIONS_KEPT",
    "batches",
    "demoted",
    "version_of",
]
