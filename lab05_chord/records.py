"""Not part of the lab: programs written against version 1.0.0 import these names from here."""

from store import batches, demoted, version_of

__all__ = ["batches", "demoted", "version_of"]
