"""A command line that the teacher gives for a program, such as `main.py --port {port}`.

{1}, {2} and so on stand for the arguments of the assignment's command line. {host} and {port} stand
for the parts of its first address; without one, for this machine and the first number.
"""

import re
import shlex
from collections.abc import Sequence

PLACEHOLDER = re.compile(r"\{(\w*)\}")


def parse(text: str) -> list[str]:
    """Return the script and its words; raise ValueError if the text is no such command line."""
    words = shlex.split(" ".join(text.split()).replace("\\", "/"))
    if words and re.fullmatch(r"py|python[\d.]*", words[0]):
        del words[0]
    if not words or not words[0].endswith(".py"):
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
    host, _, port = next(iter(addresses), "127.0.0.1:").rpartition(":")
    values = {"host": host, "port": port} | {str(i): word for i, word in enumerate(given, 1)}
    return [PLACEHOLDER.sub(lambda hit: values.get(hit[1]) or hit[0], word) for word in words]
