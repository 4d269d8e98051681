"""Find the verdict in what a server has sent.

The assignment does not fix the reply, so the servers of other authors differ. They leave out the
line end or the number, greet first, or repeat the request with its line end in mid-sentence. So a
reply does not end with its first line, but with its verdict. If it has none that this module knows,
silence ends it, and the client learns from that how many lines the server sends.
"""

import re

_WORD = r"(?:prime\b|composite|\btrue\b|\bfalse\b|\b(?:yes|no)\b(?! \w))"
_VERDICT = re.compile(_WORD, re.IGNORECASE)
# Without the number, the word must end the line: "Welcome to the prime server" is no verdict.
_BARE_VERDICT = re.compile(rf"\D*{_WORD}(?: number)?[^\w:]*", re.IGNORECASE)
# These only announce a verdict: "Checking if 7 is prime", "Is 7 prime?".
_QUESTION = re.compile(r"\b(?:if|whether)\b.*?prime|prime(?: number)? ?\?", re.IGNORECASE)
# A verdict that ends like this needs no line end. A C program may send its string's zero byte.
_LAST_WORD = re.compile(r"(?:prime|\btrue|\bfalse)\0?\Z", re.IGNORECASE)
# The first bytes from servers that may hold the port instead, such as those of labs 3 and 4.
_OTHER_PROTOCOLS = {
    "ZeroMQ": rb"\xff.{8}\x7f",
    "gRPC or HTTP/2": rb"\x00\x00.\x04\x00{5}",
    "HTTP": rb"HTTP/\d|(?i:<!DOCTYPE html)",
    "SSH": rb"SSH-\d",
}


class Reply:
    """The bytes that have come so far for a number.

    Attributes:
        line: all of them, as one line.
        verdict: the server's verdict as a line that names the number, or "" if there is none.
        is_complete: the verdict has come, and nothing seems to be missing at its end.
        is_bare: the server's own verdict does not name the number.
        line_count: the number of lines, without empty ones and a repeated request.
        ends_line: the last line is whole.
    """

    def __init__(self, number: int, received: bytes) -> None:
        text = received.decode("utf-8", "backslashreplace")
        whole_lines = text.rpartition("\n")[0]
        ended_verdict = _verdict(number, whole_lines)  # A prompt may follow it.
        self.line = _one_line(text)
        self.verdict = ended_verdict or _verdict(number, text)
        self.is_complete = bool(ended_verdict or (self.verdict and _LAST_WORD.search(text)))
        self.is_bare = not _named_verdict(number, text)
        self.line_count = sum(line.strip() not in ("", str(number)) for line in text.split("\n"))
        self.ends_line = text.endswith("\n")
        self._received = received

    @property
    def other_protocol(self) -> str:
        """The name of the protocol that these bytes belong to, or ""."""
        for name, pattern in _OTHER_PROTOCOLS.items():
            if re.match(pattern, self._received, re.DOTALL):
                return name
        return ""


def _one_line(text: str) -> str:
    return " ".join(text.split())


def _verdict(number: int, text: str) -> str:
    return _named_verdict(number, text) or _bare_verdict(number, text)


def _named_verdict(number: int, text: str) -> str:
    """Return the text from the line with the number on, if there is a verdict in it."""
    lines = text.split("\n")
    for index, line in enumerate(lines):
        if _has_number(line, str(number)) or _has_number(line, f"{number:,}"):
            sentence = _one_line(" ".join(lines[index:]))
            return sentence if _VERDICT.search(_QUESTION.sub("", sentence)) else ""
    return ""


def _has_number(line: str, digits: str) -> bool:
    """Tell whether a line has these digits, and not only within a longer number."""
    start = line.find(digits)  # A regular expression would be compiled anew for each number.
    while start >= 0:
        end = start + len(digits)
        if not (line[start - 1 : start].isdigit() or line[end : end + 1].isdigit()):
            return True
        start = line.find(digits, start + 1)
    return False


def _bare_verdict(number: int, text: str) -> str:
    """Return the first line that is only a verdict, such as "is prime", with the number added."""
    # A line end after digits comes from a repeated request, and the sentence goes on.
    for line in map(_one_line, re.split(r"(?<!\d)\n", text)):
        is_flag = line in ("0", "1") and line != str(number)
        if is_flag or _BARE_VERDICT.fullmatch(_QUESTION.sub("", line)):
            return f"{number} {line}" if line.startswith("is ") else f"{number}: {line}"
    return ""
