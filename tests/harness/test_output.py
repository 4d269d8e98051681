"""The last lines of a program, as a failure shows them."""

import os
import threading

import pytest

from labtools.grading.reports import words
from labtools.harness.output import LAST_LINES, Output

FRAMES = ["    at Server.onError (server.js:1:1)", "main.handleError(0x1)", "panic({0x4a})"] * 7


def last_lines(*lines):
    out, to_out = os.pipe()
    err, to_err = os.pipe()
    os.write(to_err, "".join(f"{line}\n" for line in lines).encode())
    os.close(to_out)
    os.close(to_err)
    ended = threading.Event()
    output = Output(os.fdopen(out, "rb", 0), os.fdopen(err, "rb", 0), str, ended.set)
    assert ended.wait(5)
    return output.last_lines()


@pytest.mark.parametrize(
    "error",
    [
        "Error: Cannot find module 'leftpad'",
        "Error [ERR_MODULE_NOT_FOUND]: Cannot find package 'leftpad'",
        'Exception in thread "main" java.lang.StackOverflowError',
        "Caused by: java.net.BindException: Address already in use",
        "panic: send on closed channel",
        "thread 'main' panicked at src/main.rs:2:5:",
    ],
)
def test_a_long_stack_trace_does_not_cut_off_its_error(error):
    shown = last_lines("Error: an earlier one", error, *FRAMES)
    assert shown == [error, "...", *FRAMES[-LAST_LINES:]]
    assert last_lines(error, *FRAMES[:3]) == [error, *FRAMES[:3]]


@pytest.mark.parametrize("error", ["Error: Cannot find module", "Error [ERR_X]: Cannot find it"])
def test_the_line_of_a_failure_has_node_s_error(error):
    assert error in words.cause(f"the server printed:\n    {error}\n    ...\n    Node.js v20")
