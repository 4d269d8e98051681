"""The command lines of programs: a lab's, and an override such as `main.py --port {port}`.

{1}, {2} and so on stand for the arguments of the assignment's command line. {host} and {port} stand
for the parts of its first address; without one, for this machine and the first number.
"""

import re
import shlex
from collections.abc import Sequence

PLACEHOLDER = re.compile(r"\{(\w*)\}")
BLANK = re.compile(r"(?<![\w-])[A-Z][A-Z\d_]*\b")  # in a lab's line, such as PORT


def words_of(line: str) -> list[str]:
    """Return the words of a lab's command line. Those of a Python script begin with the script."""
    return _without_python(line.split())


def _without_python(words: list[str]) -> list[str]:
    is_script = len(words) > 1 and words[1].endswith(".py")
    return words[1:] if is_script and re.fullmatch(r"py|python[\d.]*", words[0]) else words


def parse(text: str, only_python: bool = True) -> list[str]:
    """Return the words of an override; raise ValueError if the text is no such command line."""
    line = " ".join(text.split()).replace("\\", "/")
    words = _without_python(shlex.split(line))
    if not words or (only_python and not words[0].endswith(".py")):
        raise ValueError(f"expected a command such as `main.py --port {{port}}`, not {text!r}")
    for name in PLACEHOLDER.findall(text):
        if not re.fullmatch(r"[1-9]|host|port", name):
            raise ValueError(f"{{{name}}} is not known: use {{1}} to {{9}}, {{host}} or {{port}}")
    return words


def arguments(words: Sequence[str], assigned: Sequence[object]) -> list[str]:
    """Return the words with the assignment's arguments in the place of the placeholders."""
    given = [str(argument) for argument in assigned]
    addresses = [word for word in given if re.fullmatch(r".+:\d+", word)]
    addresses += [f"127.0.0.1:{word}" for word in given if word.isdigit()]
    address = addresses[0] if addresses else "127.0.0.1:"
    host, _, port = address.rpartition(":")
    values = {"host": host, "port": port}
    values |= {str(position): word for position, word in enumerate(given, 1)}

    def value_of(placeholder: re.Match[str]) -> str:
        return values.get(placeholder[1]) or placeholder[0]

    return [PLACEHOLDER.sub(value_of, word) for word in words]
