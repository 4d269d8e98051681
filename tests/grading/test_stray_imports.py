"""An import that an editor has added by mistake does not stop a program."""

import pytest

from labtools.grading.runner import stray_imports


@pytest.mark.parametrize(
    "source, repaired",
    [
        ("from turtle import width\nprint(1)\n", "pass\nprint(1)\n"),
        ("from turtle import width\nwidth = 1\nprint(width)\n", "pass\nwidth = 1\nprint(width)\n"),
        ("from asyncio.windows_events import NULL\nx = NULL\n", "NULL = 0\nx = NULL\n"),
        ("\ufeffimport msilib; import cgi  # é\r\n", "pass; pass  # é\r\n"),
        ("from requests import delete\nprint(1)\n", "pass\nprint(1)\n"),
        ("from traitlets import Bool\nx: Bool\n", "Bool = None\nx: Bool\n"),
        ("from tkinter import (\n    NO,\n)\nprint(1)\n", "pass\n\n\nprint(1)\n"),
    ],
)
def test_it_is_taken_out_and_no_line_moves(tmp_path, source, repaired):
    path = tmp_path / "server.py"
    path.write_bytes(source.encode())
    assert "in server.py fails on some machines" in stray_imports.remove([path])[0]
    assert path.read_bytes().decode() == repaired


@pytest.mark.parametrize(
    "source",
    [
        "import msvcrt\nmsvcrt.getch()",
        "from tkinter import *",
        "import numpy",
        "from PIL import Image\nImage.open('a')",
        "from grpc import Channel",
        "from __future__ import annotations",
        "import parser",
        "from parser import parse",
        "try:\n    import winreg\nexcept ImportError:\n    pass",
        "import turtle\nprint 'hello'",
    ],
)
def test_other_imports_stay(tmp_path, source):
    (tmp_path / "parser.py").touch()
    (tmp_path / "server.py").write_text(source)
    assert stray_imports.remove(tmp_path.iterdir()) == []
    assert (tmp_path / "server.py").read_text() == source
