# Shared, so that each lab runs alone: edit lab05_chord/cli/text.py, then run `make copies`.
"""Text from elsewhere: decode what users write, and escape what peers send."""

from __future__ import annotations

import codecs
import io
import re
import unicodedata
from collections.abc import Iterator
from typing import BinaryIO

BYTE_ORDER_MARKS = {  # that of UTF-32 begins with that of UTF-16, so it comes first
    codecs.BOM_UTF32_LE: "utf-32",
    codecs.BOM_UTF32_BE: "utf-32",
    codecs.BOM_UTF16_LE: "utf-16",
    codecs.BOM_UTF16_BE: "utf-16",
    codecs.BOM_UTF8: "utf-8-sig",
}
SURROGATE = re.compile("[\ud800-\udfff]")  # valid text has none


def mark_error(error: UnicodeError) -> tuple[str, int]:
    """Decode bad bytes as a surrogate; unlike "surrogateescape", also in UTF-16."""
    assert isinstance(error, UnicodeDecodeError)
    return chr(0xDC00 + error.object[error.start]), error.end


codecs.register_error("mark", mark_error)


def detect_encoding(file: io.TextIOWrapper) -> None:
    """Let an unread file follow its byte order mark, if it has one, and accept any line ends.

    Bad bytes raise no exception, so that they affect only their own line: see undecodable().
    """
    head = file.buffer.peek() if isinstance(file.buffer, io.BufferedReader) else b""
    marked = (name for mark, name in BYTE_ORDER_MARKS.items() if head.startswith(mark))
    file.reconfigure(encoding=next(marked, file.encoding), errors="mark", newline=None)


def read_lines(file: BinaryIO) -> Iterator[str]:
    """Yield the lines of a file without their ends; it is UTF-8 unless it has a byte order mark."""
    with io.TextIOWrapper(io.BufferedReader(io.BytesIO(file.read())), "utf-8") as text:
        detect_encoding(text)
        for line in text:
            yield line.rstrip("\n")


def undecodable(line: str, encoding: str = "utf-8") -> str | None:
    """Return why a line could not be decoded, or None if it could."""
    if SURROGATE.search(line):
        return f"not valid {encoding.upper().removesuffix('-SIG')} (save the text as UTF-8)"
    if "\0" in line[:2]:
        return "probably UTF-16 without a byte order mark (save the text as UTF-8)"
    return None


def printable(text: str) -> str:
    """Return text from a peer as one line, with all characters escaped that control a terminal."""
    if text.isprintable():
        return text
    controls = filter(is_control, set(text))
    escapes = {ord(control): control.encode("unicode_escape").decode() for control in controls}
    return text.translate(escapes)


def is_control(character: str) -> bool:
    """Tell whether a character is no text: it controls a terminal, or the order of what is shown.

    str.isprintable() refuses more than that: the wide blank of Japanese, the joiners in Persian
    words and in emoji, and emoji that are newer than Python's tables.
    """
    category = unicodedata.category(character)
    return category in ("Cc", "Cf", "Cs", "Zl", "Zp") and character not in "\u200c\u200d"
