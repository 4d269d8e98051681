"""The configuration file: a line `id address port` for each server of the cluster."""

import argparse
import json
import os
from pathlib import Path

import cli


def read_config(path: Path) -> dict[int, tuple[str, int]]:
    """Return {id: (host, port)}; raise OSError, or ValueError naming the line that is wrong."""
    members: dict[int, tuple[str, int]] = {}
    data = path.read_bytes()
    text = data.decode(json.detect_encoding(data), "replace")  # UTF-8 or UTF-16, mark or not
    for number, line in enumerate(text.splitlines(), 1):
        content = line.partition("#")[0]  # a comment may be in any encoding
        if "\N{REPLACEMENT CHARACTER}" in content or "\0" in content:
            raise ValueError(f"{path}:{number}: not valid UTF-8 (save the text as UTF-8)")
        words = content.split()
        if not words:
            continue
        try:
            node_id, host, port = words
            member, address = parse_id(node_id), (cli.parse_host(host), cli.parse_port(port))
        except (ValueError, argparse.ArgumentTypeError):
            shown = cli.printable(" ".join(words))
            raise ValueError(f"{path}:{number}: not `id address port`: {shown}") from None
        if member in members:
            raise ValueError(f"{path}:{number}: id {member} is there twice")
        if address in members.values():
            raise ValueError(f"{path}:{number}: {cli.join_address(*address)} is there twice")
        members[member] = address
    return members


def add_config(parser: argparse.ArgumentParser) -> None:
    """Add the option --config; members_of() gets its value."""
    parser.add_argument(
        "--config",
        metavar="FILE",
        type=Path,
        default=find_config(),
        help="lines `id address port` (default: config.conf here, else beside the script)",
    )


def members_of(parser: argparse.ArgumentParser, path: Path) -> dict[int, tuple[str, int]]:
    """Return what read_config() does; end the script with one line if that fails."""
    try:
        return read_config(path)
    except (OSError, ValueError) as error:
        return parser.error(str(error))


def parse_id(text: str) -> int:
    """Return a server's id, 0 or more; raise ArgumentTypeError if it is none."""
    if not (text.isascii() and text.isdigit() and len(text) <= 9):
        raise argparse.ArgumentTypeError(f"expected an id such as 0, not {text!r}")
    return int(text)


def find_config() -> Path:
    """Return config.conf of the current directory, else the one beside server.py."""
    here = Path("config.conf")
    return here if os.path.exists(here) else Path(__file__).parent.parent / "config.conf"
