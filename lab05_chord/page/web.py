# Shared, so that each lab runs alone: edit lab05_chord/page/web.py, then run `make copies`.
"""Serve the page in static/ from a script: its option --port, its ready line and its end."""

from collections.abc import Callable
from pathlib import Path

import cli

from .web_server import HOST, Action, Feed, Server


def add_port(parser, default: int) -> None:
    """Add the option --port of a page's script to its arguments."""
    help = "of the page, on 127.0.0.1; 0: any (default: %(default)s)"
    parser.add_argument("--port", type=cli.parse_port, default=default, help=help)


def serve(port: int, feed: Feed, actions: dict[str, Action], start: Callable[[], None]) -> int:
    """Serve the page until a stop signal; return the exit status.

    Args:
        port, feed, actions: see Server. start: is called once the port is there.
    """
    try:
        server = Server(port, Path(__file__).with_name("static"), feed, actions)
    except OSError as error:
        return cli.complain(cli.cannot_listen(HOST, port, error))
    start()
    cli.show(f"Open http://{HOST}:{server.port}")
    server.serve_forever()
    return 0
