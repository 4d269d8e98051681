"""Faults planted in lab 4, and in its rpc.py, shell.py and cli/, which other labs have as well."""

from tests.mutants import Mutant

TESTS = [
    "tests/lab04/test_core.py",
    "tests/lab04/test_fuzz.py",
    "tests/all_labs/test_encodings.py",
    "tests/all_labs/test_cli.py",
    "tests/all_labs/test_terminal.py",
    "tests/all_labs/test_tracebacks.py",
    "tests/lab04/test_service.py",
    "tests/lab04/test_assignment.py",
    "tests/lab04/test_scripts.py",
    "tests/lab04/test_failures.py",
    "tests/all_labs/test_rpc.py",
    "tests/all_labs/test_rpc_addresses.py",
    "tests/all_labs/test_verbose.py::test_lab_4_logs_each_call",
    "tests/all_labs/test_command_lines.py",
    "tests/all_labs/test_streams.py",
    "tests/all_labs/test_signals.py",
]

RPC = "lab04_grpc/rpc.py"
SERVER = "lab04_grpc/server.py"
CLIENT = "lab04_grpc/client.py"
SHELL = "lab04_grpc/shell.py"
EDITING = "lab04_grpc/editing.py"
ARGUMENTS = "lab04_grpc/cli/arguments.py"
LOGS = "lab04_grpc/cli/logs.py"
PRINTING = "lab04_grpc/cli/printing.py"
STOPPING = "lab04_grpc/cli/stopping.py"
TEXT = "lab04_grpc/cli/text.py"

MUTANTS = [
    Mutant(
        "a new channel may get the connection of an old one",
        RPC,
        '("grpc.use_local_subchannel_pool", 1)',
        '("grpc.use_local_subchannel_pool", 0)',
    ),
    # --- Channels and servers ---
    Mutant("no pings", RPC, '    ("grpc.keepalive_time_ms", KEEPALIVE_INTERVAL),\n', ""),
    Mutant(
        "no pings between calls",
        RPC,
        '("grpc.keepalive_permit_without_calls", 1)',
        '("grpc.keepalive_permit_without_calls", 0)',
    ),
    Mutant(
        "pings are abuse",
        RPC,
        '    ("grpc.http2.min_ping_interval_without_data_ms", KEEPALIVE_INTERVAL // 2),\n',
        "",
    ),
    Mutant(
        "the back-off grows",
        RPC,
        '    ("grpc.max_reconnect_backoff_ms", 100),\n',
        "",
    ),
    Mutant(
        "one address of a host is enough",
        RPC,
        "for address in own_addresses(host):",
        "for address in own_addresses(host)[:1]:",
    ),
    Mutant(
        "an address that the machine lacks is an obstacle",
        RPC,
        "            problem = error\n",
        "            raise error\n",
    ),
    Mutant("garbage is a programming error", RPC, "addFilter(is_our_error)", "addFilter(bool)"),
    Mutant("empty.proto is not found", RPC, ", *well_known_protos()", ""),
    # --- Server ---
    Mutant("any number of calls", SERVER, ", maximum_concurrent_rpcs=MAX_CALLS", ""),
    Mutant("files stay few", SERVER, "    cli.allow_open_files()\n", ""),
    Mutant(
        "open streams delay the end",
        SERVER,
        'cli.end_on_signal("Shutting down")',
        'cli.on_signal(lambda: server.stop(10) and cli.say("Shutting down"))',
    ),
    # --- Client ---
    Mutant(
        "the largest integer is refused",
        CLIENT,
        "range(-(2**63), 2**63)",
        "range(-(2**63), 2**63 - 1)",
    ),
    Mutant("a hung server costs 15 s", CLIENT, "CALL_TIMEOUT = 5.0", "CALL_TIMEOUT = 15.0"),
    Mutant(
        "the whole stream has the time of one answer",
        CLIENT,
        "        while True:\n            last_look = looks + CALL_TIMEOUT / WATCH_INTERVAL\n",
        "        last_look = looks + CALL_TIMEOUT / WATCH_INTERVAL\n        while True:\n",
    ),
    Mutant(
        "our own time counts as silence",
        CLIENT,
        "            last_look = math.inf\n            if",
        "            if",
    ),
    Mutant("no call is made again", CLIENT, "ATTEMPTS = 3", "ATTEMPTS = 1"),
    Mutant(
        "answered numbers are asked again",
        CLIENT,
        "                unanswered.popleft()\n",
        "                pass\n",
    ),
    Mutant("a long text has no more time", CLIENT, " + 2 * request.ByteSize() / SLOWEST_LINK", ""),
    Mutant("answers reach the terminal", CLIENT, "cli.printable(reply.text)", "reply.text"),
    Mutant("replies reach the terminal", CLIENT, "octal(c) for", "c for"),
    Mutant("a channel that has failed is kept", CLIENT, "            self.connect()\n", ""),
    Mutant(
        "a stream that ends early is complete",
        CLIENT,
        "        if unanswered:\n            self.fail",
        "        if False:\n            self.fail",
    ),
    Mutant(
        "a reply may be longer than a client takes",
        SERVER,
        ', ("grpc.max_send_message_length", LONGEST_REPLY)',
        "",
    ),
    Mutant(
        "a reply that is too long is made",
        SERVER,
        "        if size > LONGEST_REPLY:",
        "        if False:",
    ),
    # --- The shell and cli/ ---
    Mutant("a byte order mark is text", TEXT, ': "utf-8-sig"', ': "utf-8"'),
    Mutant("bad bytes are replaced", TEXT, 'errors="mark"', 'errors="replace"'),
    Mutant(
        "bad bytes of -c are replaced",
        SHELL,
        'decode(errors="surrogateescape")',
        'decode(errors="replace")',
    ),
    Mutant("an empty history is read", EDITING, "if file.stat().st_size:", "if True:"),
    Mutant("no line editing after fg", EDITING, "if restore_mode():", "if True:"),
    Mutant("a port may be 65536", ARGUMENTS, "number(0, 65535", "number(0, 65536"),
    Mutant("a port alone counts as a wrong host", ARGUMENTS, "if not host or (", "if ("),
    Mutant("the log has no tracebacks", LOGS, "if record.exc_info:", "if False:"),
    Mutant("each line waits for a reader that hangs", PRINTING, "0 if is_behind else ", ""),
    Mutant("blocked signals stay blocked", STOPPING, "SIG_UNBLOCK", "SIG_BLOCK"),
]
