"""Adapt a moved or copied virtual environment to its place. Run it in the project's root:

    .venv/bin/python -I venv_scripts/relocate.py

Three kinds of files hold absolute paths: editable installations, commands, and activate scripts.
Each file is replaced atomically. Those that tell the old place come last, so that the next run
finishes an interrupted one. Prints the old places, or nothing if there was no move.
"""

import ast
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path
from urllib.parse import unquote

ENVIRONMENT = Path(sys.prefix).resolve()
COMMANDS = ENVIRONMENT / "bin"
PACKAGES = Path(sysconfig.get_path("purelib"))
# These tell the old place. A command of the user's may name another Python on purpose.
KNOWN_COMMANDS = "labs", "pip", "pytest"
MAX_SHEBANG = 127  # bytes, on Linux before 5.1
HEAD_SIZE = 8192  # bytes of a command that hold its shebang
SHEBANG = re.compile(r"#!(?P<python>/.*/bin/(?:python|pypy)[\w.]*)(?P<options>(?: -.*)?)\n")
# Installers write this form if the path is long or has a space.
SHELL_SHEBANG = re.compile(
    r"#!/bin/sh\n'''exec' (?P<python>['\"]?/.*/bin/(?:python|pypy)[\w.]*['\"]?)"
    r"(?P<options>(?: -.*)?) \"\$0\" \"\$@\"\n' '''\n"
)
ESCAPED_PATH = re.compile(r"""import sys; sys\.path\.append\(('[^']*'|"[^"]*")\)""")
# An absolute path for VIRTUAL_ENV, with its quotes, in sh, csh, fish or Nushell.
ASSIGNMENT = re.compile(r"(?im)^[\w \t-]*\b(?:VIRTUAL_ENV|_virtualenv_dir)[ =]+((?:r#)?['\"]?/.*)$")


def read(file: Path, size: int = -1) -> str:
    with file.open("rb") as stream:
        return os.fsdecode(stream.read(size))


def replace(file: Path, text: str) -> None:
    """Put a new file in the place of this one, which may be a hard link to the original's."""
    if text == read(file):
        return
    draft = file.with_name(".relocating")
    draft.unlink(missing_ok=True)
    try:
        with draft.open("wb") as stream:
            stream.write(os.fsencode(text))
            stream.flush()
            os.fsync(stream.fileno())
        shutil.copymode(file, draft)
        draft.replace(file)
    finally:
        draft.unlink(missing_ok=True)


def own_files(folder: Path, pattern: str) -> list[Path]:
    """Return the readable files that match, but none that a link shares with another place."""
    paths = {Path(os.path.realpath(path)) for path in folder.glob(pattern)}
    inside = [path for path in paths if path.is_relative_to(ENVIRONMENT)]
    return sorted(path for path in inside if path.is_file() and os.access(path, os.R_OK))


def shebang_of(command: Path) -> re.Match[str] | None:
    head = read(command, HEAD_SIZE)
    return SHELL_SHEBANG.match(head) or SHEBANG.match(head)


def python_in(shebang: re.Match[str]) -> Path:
    word = shebang["python"]
    return Path(shlex.split(word)[0] if word.startswith("'") else word.strip('"'))


def old_places() -> set[Path]:
    """Return the other places that the environment's files take for its own."""
    places = set()
    for script in own_files(COMMANDS, "activate"):
        for word in ASSIGNMENT.findall(read(script)):
            # Each tool quotes in its own way, so let the shell read the word.
            shown = subprocess.run(["sh", "-c", f"printf %s {word}"], capture_output=True)
            places.add(Path(os.fsdecode(shown.stdout)))
    # `python -m venv` in the new place renews only the activate scripts.
    for name in KNOWN_COMMANDS:
        for command in own_files(COMMANDS, name):
            shebang = shebang_of(command)
            if shebang:
                places.add(python_in(shebang).parents[1])
    return {place for place in places if not (os.path.isdir(place) and ENVIRONMENT.samefile(place))}


def new_path(path: str, old_place: Path) -> str:
    """Return where a path is now, if it has moved with the environment or the project."""
    moves = {old_place: ENVIRONMENT}
    way_to_project = os.path.relpath(Path.cwd(), ENVIRONMENT)
    old_project = Path(os.path.normpath(old_place / way_to_project))
    # An environment may also come from another project, which has stayed where it was.
    if os.path.isdir(old_project / "labtools") or not os.path.exists(path):
        moves[old_project] = Path.cwd()
    for old_folder, new_folder in moves.items():
        if Path(path).is_relative_to(old_folder):
            moved = new_folder / Path(path).relative_to(old_folder)
            if moved.exists() or moved.with_suffix(".py").exists():
                return str(moved)
    return path


def adapt_path_file(file: Path, old_place: Path) -> None:
    lines = read(file).split("\n")
    for index, line in enumerate(lines):
        escaped = ESCAPED_PATH.fullmatch(line)
        old_path = ast.literal_eval(escaped[1]) if escaped else line
        path = new_path(old_path, old_place)
        if path == old_path:
            continue
        # Python turns on its UTF-8 mode in the C locale, but may still read a .pth file as ASCII,
        # and would then not start at all.
        if sys.flags.utf8_mode and file.suffix == ".pth" and not path.isascii():
            lines[index] = f"import sys; sys.path.append({path!a})"
        else:
            lines[index] = path
    replace(file, "\n".join(lines))


def adapt_editable_installations(old_place: Path) -> None:
    def new_literal(literal: re.Match[str]) -> str:
        path = new_path(literal[2], old_place)
        return literal[0] if path == literal[2] else repr(path)

    def new_url(url: re.Match[str]) -> str:
        old_path = unquote(url[1])
        path = new_path(old_path, old_place)
        return url[0] if path == old_path else json.dumps(Path(path).as_uri())

    for file in own_files(PACKAGES, "*.pth") + own_files(PACKAGES, "*.egg-link"):
        adapt_path_file(file, old_place)
    for file in own_files(PACKAGES, "_*editable*.py"):  # import hooks, as of setuptools
        replace(file, re.sub(r"""(['"])(/.*?)\1""", new_literal, read(file)))
    for file in own_files(PACKAGES, "*.dist-info/direct_url.json"):
        replace(file, re.sub(r'"file://(/[^"]*)"', new_url, read(file)))


def shebang_for(python: Path, options: str) -> str:
    line = f"#!{python}{options}\n"
    if len(os.fsencode(line)) <= MAX_SHEBANG and not re.search(r"\s", str(python)):
        return line
    call = f'{shlex.quote(str(python))}{options} "$0" "$@"'
    return f"#!/bin/sh\n'''exec' {call}\n' '''\n"


def adapt_commands(old_place: Path) -> None:
    commands = own_files(COMMANDS, "[!.]*")
    for command in sorted(commands, key=lambda file: file.name in KNOWN_COMMANDS):
        shebang = shebang_of(command)
        if shebang and python_in(shebang).parents[1] == old_place:
            python = COMMANDS / python_in(shebang).name
            body = read(command)[shebang.end() :]
            replace(command, shebang_for(python, shebang["options"]) + body)


def adapt_activate_script(script: Path) -> None:
    """Change only the path, since users add their own lines to these scripts."""
    new_word = shlex.quote(str(ENVIRONMENT))
    if script.suffix == ".nu":
        new_word = json.dumps(str(ENVIRONMENT), ensure_ascii=False)
    text = read(script)
    for old_word in set(ASSIGNMENT.findall(text)):
        parts = re.split(rf'(?<=[ =]){re.escape(old_word)}(?![^\s)"])', text)
        text = new_word.join(parts)
    replace(script, text)


def relocate(places: set[Path]) -> None:
    for place in places:
        adapt_editable_installations(place)
        adapt_commands(place)
    for script in own_files(COMMANDS, "activate.*") + own_files(COMMANDS, "activate"):
        adapt_activate_script(script)


def main() -> int:
    try:
        places = old_places()
        if places:
            relocate(places)
    except OSError as error:
        print(f"Cannot adapt {ENVIRONMENT} to its new place: {error}", file=sys.stderr)
        return 1
    print(*sorted(places), sep=", ")
    return 0


if __name__ == "__main__":
    sys.exit(main())
