"""Find the verdict in what a server has sent.

The assignment does not fix the reply, so the servers of other authors differ. They leave out the
line end or the number, greet first, or repeat the request with its line end in mid-sentence. So a
reply does not end with its first line, but with its verdict.
"""

import re

_VERDICT = re.compile(r"(?i)prim|composite|\b(?:true|false)\b|\b(?:yes|no)\b(?! \w)")
# A line without the number is a verdict only if it has no other words than these. If a greeting
# were taken for one, each number would get the verdict of the one before.
_BARE_WORDS = {
    *("prime", "composite", "true", "false", "yes", "no", "not", "non", "isn't"),
    *("is", "it", "it's", "a", "the", "this", "that", "your", "given"),
    *("number", "result", "answer"),
}


class Reply:
    """The bytes that have come so far for a number.

    Attributes:
        line: all of them, as one line.
        verdict: the server's verdict as a line that names the number, or "" if there is none.
        is_complete: the verdict has come, and nothing seems to be missing at its end.
    """

    def __init__(self, number: int, received: bytes) -> None:
        text = received.decode("ascii", "backslashreplace")
        self.line = _one_line(text)
        self.verdict = _named_verdict(number, text) or _bare_verdict(number, text)
        self.is_complete = bool(self.verdict) and text.endswith(("\n", "prime"))


def _one_line(text: str) -> str:
    return " ".join(text.split())


def _named_verdict(number: int, text: str) -> str:
    """Return the text from the line with the number on, if there is a verdict in it."""
    named = re.search(rf"(?m)^.*(?<!\d)(?:{number}|{number:,})(?!\d)", text)
    sentence = _one_line(text[named.start() :]) if named else ""
    return sentence if _VERDICT.search(sentence) else ""


def _bare_verdict(number: int, text: str) -> str:
    """Return the first line that is only a verdict, such as "is prime", with the number added."""
    for line in map(_one_line, text.split("\n")):
        words = re.findall(r"[a-z0-9']+", line.lower())
        is_flag = line in ("0", "1") and line != str(number)
        if is_flag or (_VERDICT.search(line) and _BARE_WORDS.issuperset(words)):
            return f"{number} {line}" if line.startswith("is") else f"{number}: {line}"
    return ""
