"""Explain an error that comes from a protobuf below the bound of requirements.txt.

A checkout or a kit runs without pip's check. Nothing refuses such a protobuf at the start, since
labs 1 to 3 do not need it.
"""

import re
import sys

OLDEST = 5, 29, 1


def why_too_old(error: Exception) -> str:
    """Return a line for the user if this error is about a name that an old protobuf lacks."""
    version = getattr(sys.modules.get("google.protobuf"), "__version__", "")
    numbers = tuple(int(number) for number in re.findall(r"\d+", version))
    lacks_name = isinstance(error, AttributeError | ImportError) and "google.protobuf" in str(error)
    if not (lacks_name and numbers and numbers < OLDEST):
        return ""
    return (
        f"needs protobuf {'.'.join(map(str, OLDEST))} or later, not {version}: "
        "run `python3 -m pip install -r requirements.txt`"
    )
