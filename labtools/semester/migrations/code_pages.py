"""Convert to UTF-8 the copies of rosters that an OUT of formats 10 to 12 has in a code page.

Those formats do not name the code page. It is chosen here by their own rule, so that the names in
a copy stay those in the record.
"""

import json
import re

from labtools.semester.storage.copies import ALL_COPIES
from labtools.semester.storage.journal import Version
from labtools.semester.storage.record import Semester


def convert_copies(semester: Semester) -> None:
    """Convert them in OUT and in the journal, since a removed student is cut out of both."""
    journal = semester.journal
    for version in Version(semester.out), *journal.versions(), *journal.undone_versions():
        for path in version.files(ALL_COPIES).values():
            data = path.read_bytes()
            try:
                data.decode(json.detect_encoding(data))
            except UnicodeDecodeError:
                journal.rewrite(path, data.decode(_code_page(data), "replace"))


def _code_page(data: bytes) -> str:
    # Accented letters stand among ASCII letters; Cyrillic letters make whole words.
    words = [word for word in re.findall(rb"[A-Za-z\xc0-\xff]{2,}", data) if not word.isascii()]
    cyrillic = sum(min(word) >= 0xC0 for word in words)
    return "cp1251" if cyrillic > len(words) / 2 else "cp1252"
