"""List the attributes that an object from a library may have."""

import ast
import io
import logging
import queue
import re
import socket
import sqlite3
import struct
import threading
from collections import deque
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

from tests.support.renaming.program import Program
from tests.support.renaming.syntax import last_name, strings

__all__ = ["library_attributes"]

_TYPES = (
    *(bytes, dict, list, set, str, OSError, deque, io.TextIOWrapper, Path, struct.Struct),
    *(Future, ThreadPoolExecutor, queue.Queue, threading.Event, threading.Thread),
    *(threading.Condition, logging.Logger, socket.socket, sqlite3.Connection, sqlite3.Cursor),
)
_OF_GRPC = {"abort", "code", "details", "future", "peer", "stop"}
# `dir` of the types above does not show these.
_OF_OTHERS = {
    *("acquire", "locked", "release"),
    *("function", "interval", "maxsize", "queue", "time", "value"),
}


def library_attributes(program: Program, protos: str) -> set[str]:
    """Return those of common types, of the program's messages and of its parsed arguments."""
    of_types = {name for library_type in _TYPES for name in dir(library_type)}
    message_fields = set(re.findall(r"(\w+)\s*=\s*\d", protos))
    return of_types | _OF_GRPC | _OF_OTHERS | message_fields | _options(program)


def _options(program: Program) -> set[str]:
    texts = []
    for node in program.nodes:
        if isinstance(node, ast.Call) and last_name(node) == "add_argument":
            texts += strings(node)
    return {text.lstrip("-").replace("-", "_") for text in texts}
