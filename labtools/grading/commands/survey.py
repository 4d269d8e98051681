"""What SUBS holds, as far as that can be told before the options are known."""

import functools
import tempfile
from collections import Counter
from collections.abc import Container
from pathlib import Path

from labtools.catalog import LabId
from labtools.grading import submissions
from labtools.grading.common.files import entries
from labtools.grading.term import downloads
from labtools.grading.term.basis import hashed
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.record import PROGRAMS, Term


class Survey:
    """Unpacks the submissions only if a question needs that, and then once."""

    def __init__(self, subs: Path, out: Path) -> None:
        self.subs = subs
        self._out = out

    @functools.cached_property
    def digest(self) -> str:
        """What identifies the download. Its path does not, since the next may overwrite it."""
        if not self.subs.is_dir():
            return hashed(submissions.digest(self.subs))
        # OUT and the teacher's tables may lie beside the submissions.
        paths = [path for path in entries(self.subs) if path.resolve() != self._out.resolve()]
        paths = [path for path in paths if path.suffix != ".csv"]
        return hashed([(path.name, submissions.digest(path)) for path in paths])

    def labs_among(self, labs: list[LabId]) -> list[LabId]:
        """Return those of these labs that the download is for."""
        return downloads.labs_in(self._hand_ins, labs)

    def origins(self, term: Term, labs: Container[LabId]) -> list[str]:
        """Return the downloads that had half of these very submissions; that with most is first."""
        keys = set()
        for hand_in in self._hand_ins:
            keys.add((hand_in.submission.name, hand_in.upload))
            for files in hand_in.files.values():
                keys |= {(hand_in.submission.name, key) for key in (files.digest, files.programs)}
        counts: Counter[str] = Counter()
        for account in term:
            for work in account.works:
                digests = work.upload, work.digest, work.programs
                own_keys = {(work.receipt.name, digest) for digest in digests}
                if work.lab in labs and work.content == PROGRAMS and own_keys & keys:
                    counts[work.download] += 1
        return [
            digest for digest, count in counts.most_common() if count >= len(self._hand_ins) / 2
        ]

    @functools.cached_property
    def _hand_ins(self) -> list[HandIn]:
        with tempfile.TemporaryDirectory(prefix="export-") as scratch:
            return downloads.scan_all(submissions.collect(self.subs, Path(scratch), self._out))
