"""What the grader knows of programming languages. A lab may also use one that is not here."""

import codecs
from pathlib import Path

__all__ = ["C_FAMILY", "OPEN_GAP", "head", "is_compiled", "is_text", "is_untouched"]

C_FAMILY = ".c", ".cc", ".cpp", ".cxx", ".h", ".hpp"
_GAP_MESSAGE = (
    '"NotImplementedError: milestone {}'  # as Python does, so that failures.GAP finds each
)
OPEN_GAP = {  # the statement that stands for a gap in a starter, by a file's ending
    ".py": 'raise NotImplementedError("milestone {}")',
    **dict.fromkeys(C_FAMILY, f'fputs({_GAP_MESSAGE}\\n", stderr), exit(1);'),
    **dict.fromkeys((".js", ".cjs", ".mjs", ".ts"), f'throw new Error({_GAP_MESSAGE}");'),
    ".java": f'throw new Error({_GAP_MESSAGE}");',
    ".go": f'panic({_GAP_MESSAGE}")',
    ".rs": f'panic!({_GAP_MESSAGE}");',
}
_COMPILED = ".a", ".class", ".dll", ".exe", ".gch", ".jar", ".o", ".obj"
_MAGIC = b"\x7fELF", b"\xcf\xfa\xed\xfe", b"\xca\xfe\xba\xbe"  # of Linux's and macOS's programs


def is_untouched(source: str) -> bool:
    """Tell whether a source still has a starter's gap of the first milestone."""
    return OPEN_GAP[".py"].format(1) in source or _GAP_MESSAGE.format(1) in source


def is_compiled(path: Path) -> bool:
    """Tell whether a compiler or a linker has made a file."""
    return path.suffix.lower() in _COMPILED or head(path).startswith(_MAGIC)


def is_text(path: Path) -> bool:
    """Tell whether a file is text, by git's rule: it has no zero byte near its beginning."""
    data = head(path)
    return b"\0" not in data or data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))


def head(path: Path, size: int = 8000) -> bytes:
    """Return the first bytes of a file."""
    with path.open("rb") as file:
        return file.read(size)
