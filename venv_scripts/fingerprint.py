"""Print a digest of all that decides whether pip has something to install.

    .venv/bin/python -I venv_scripts/fingerprint.py ARGUMENT_OF_PIP_INSTALL ...

That is this Python, the requirements, and the metadata of the installed packages. Exit status 1
means that only pip can tell, as for a requirement that is a folder or a URL.
"""

import hashlib
import re
import sys
from collections.abc import Iterator
from pathlib import Path

INCLUSION = re.compile(r"(?:-r|-c|--requirement|--constraint)[ =]*(.+)")
NAME_AND_VERSIONS = re.compile(r"\w[^/@$\\]*")


def expand(lines: list[str], folder: Path) -> Iterator[str]:
    """Yield these lines and those of the files that they include; raise ValueError for others."""
    for line in lines:
        requirement = line.partition("#")[0].strip()
        yield requirement
        inclusion = INCLUSION.fullmatch(requirement)
        if inclusion:
            file = folder / inclusion[1]
            yield from expand(file.read_text("utf-8").splitlines(), file.parent)
        elif requirement and not NAME_AND_VERSIONS.fullmatch(requirement):
            raise ValueError(f"only pip can judge {requirement}")


def installed_metadata() -> Iterator[tuple[str, int, int]]:
    """Yield the path, size and time of each installed package's metadata."""
    for folder in sys.path:
        for pattern in "*.dist-info/METADATA", "*.egg-info", "*.egg-info/*":
            for file in Path(folder).glob(pattern):
                status = file.stat()
                yield str(file), status.st_size, status.st_mtime_ns


def main() -> int:
    try:
        requirements = list(expand(sys.argv[1:], Path()))
        packages = sorted(installed_metadata())
    except (OSError, ValueError) as error:
        print(error, file=sys.stderr)
        return 1
    facts = ascii((sys.version, sys.path, requirements, packages))
    print(hashlib.sha256(facts.encode()).hexdigest())
    return 0


if __name__ == "__main__":
    sys.exit(main())
