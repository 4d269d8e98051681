"""What SUBS holds, and so which of the saved downloads it is.

Its path does not tell, since next week's download may overwrite it. Nor does its digest alone,
since a late student may join it.
"""

import functools
import tempfile
from collections import defaultdict
from pathlib import Path

from labtools.catalog import LabId
from labtools.datatypes.files import entries
from labtools.grading import submissions
from labtools.grading.loader import known
from labtools.semester.downloads import hand_ins
from labtools.semester.downloads.hand_ins import HandIn
from labtools.semester.inputs.splitting import collect
from labtools.semester.storage.basis import hashed
from labtools.semester.storage.record import Semester
from labtools.semester.storage.saved_settings import Download, SavedSettings


class Survey:
    """Unpacks the submissions only if a question needs that, and then once."""

    def __init__(self, subs: Path, out: Path) -> None:
        self._subs = subs
        self._out = out

    @functools.cached_property
    def digest(self) -> str:
        if not self._subs.is_dir():
            return hashed(submissions.digest(self._subs))
        # OUT and the teacher's tables may lie beside the submissions.
        paths = [path for path in entries(self._subs) if path.resolve() != self._out.resolve()]
        paths = [path for path in paths if path.suffix != ".csv"]
        return hashed([(path.name, submissions.digest(path)) for path in paths])

    def labs(self) -> list[LabId]:
        """Return the labs that the submissions have."""
        return hand_ins.labs_in(self._hand_ins, known.ids())

    def identify(self, semester: Semester, saved: SavedSettings, named: list[LabId]) -> str:
        """Return the key of the download in the settings; for a new one, that is its digest."""
        if self.digest in saved.downloads:
            return self.digest
        uploads = defaultdict(set)
        for work in (work for account in semester for work in account.works):
            uploads[work.download].add((work.receipt.name, work.upload))
        overlaps = {}
        for key, download in saved.downloads.items():
            if download.options.keys() >= set(named):
                overlaps[key] = self._overlap(download, uploads[key], named)
        return max(overlaps, key=overlaps.__getitem__) if any(overlaps.values()) else self.digest

    def _overlap(self, download: Download, before: set[tuple[str, str]], named: list[LabId]) -> int:
        """Return how many submissions SUBS shares with a download, or 0 if these are too few."""
        now = self._uploads
        names = {name for name, _ in before}
        unchanged = len(before & now)
        if download.path != self._subs.resolve():
            return unchanged if unchanged > len(names) / 2 and unchanged >= len(now) / 2 else 0
        has_same_labs = download.options.keys() >= set(named or self.labs())
        still_there = len(names.intersection(name for name, _ in now))
        if has_same_labs and still_there > len(names) / 2:
            return still_there
        return unchanged if unchanged > len(now) / 2 else 0

    @functools.cached_property
    def _uploads(self) -> set[tuple[str, str]]:
        return {(hand_in.submission.name, hand_in.upload) for hand_in in self._hand_ins}

    @functools.cached_property
    def _hand_ins(self) -> list[HandIn]:
        with tempfile.TemporaryDirectory(prefix="export-") as scratch:
            return hand_ins.scan_all(collect(self._subs, Path(scratch), self._out))
