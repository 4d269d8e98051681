"""The grades that older formats have exported. Up to 12, only the history of marks shows them."""

from labtools.catalog import LabId
from labtools.datatypes.editions import release_order
from labtools.semester.storage.record import Account, Exported

_FIRST_TO_RECORD_EXPORTS = release_order("1.15.0")


def is_older(exported: Exported) -> bool:
    """Tell whether a grade went out with format 14 or before. The upgrade must not hold it."""
    return exported.cell is None


def unrecorded(account: Account, most: dict[LabId, float]) -> dict[float, tuple[float, float]]:
    """Return by date the sum of the points in some labs, and the sum of their maxima.

    Args:
        most: those labs, with the points that each can bring today.
    """
    points = dict.fromkeys(most, 0.0)
    sums = {}
    for entry in account.history:
        if entry.lab in most and release_order(entry.release) < _FIRST_TO_RECORD_EXPORTS:
            points[entry.lab] = entry.points
            most = most | {entry.lab: entry.most}
            sums[entry.date] = sum(points.values()), sum(most.values())
    return sums
