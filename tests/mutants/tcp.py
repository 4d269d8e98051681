"""Faults planted in lab 2, and in its primes.py, which other labs have as well."""

from tests.mutants import Mutant

TESTS = [
    "tests/lab02/test_worker.py",
    "tests/lab02/test_waiting.py",
    "tests/lab02/test_slow_lane.py",
    "tests/lab02/test_main_thread.py",
    "tests/lab02/test_client.py",
    "tests/lab02/test_wire.py",
    "tests/all_labs/test_primes.py",
    "tests/lab02/test_assignment.py",
    "tests/lab02/test_scripts.py",
    "tests/lab02/test_hostile.py",
    "tests/lab02/test_network.py",
    "tests/all_labs/test_verbose.py::test_lab_2_logs_each_client_and_number",
    "tests/all_labs/test_addresses.py::test_a_taken_port_is_one_line_naming_it_and_exit_1"
    "[lab02_tcp_threads/server.py-arguments1]",
    "tests/all_labs/test_command_lines.py::test_a_wrong_command_line_is_one_line_on_stderr_and_exit_2",
]

SERVER = "lab02_tcp_threads/server.py"
CONNECTION = "lab02_tcp_threads/connection.py"
SLOW_LANE = "lab02_tcp_threads/slow_lane.py"
CLIENT = "lab02_tcp_threads/client.py"
PRIMES = "lab02_tcp_threads/primes.py"
QUEUE = "lab02_tcp_threads/selectable_queue.py"
SYSTEM = "lab02_tcp_threads/system.py"

MUTANTS = [
    # --- Numbers ---
    Mutant(
        "silence is counted from the first digit",
        SERVER,
        "                self.quiet_at.pop(connection, None)\n                connection.read()",
        "                connection.read()",
    ),
    Mutant(
        "a worker wakes for nothing",
        SERVER,
        "if self.quiet_at else None",
        "if self.quiet_at else QUIET",
    ),
    Mutant("a short pause cuts a number in two", SERVER, "LONG_QUIET if", "QUIET if"),
    Mutant(
        "a number waits for much cheaper ones only", SLOW_LANE, "2 * len(token) <= digits", "False"
    ),
    Mutant(
        "the last number is lost",
        CONNECTION,
        "            self.ended = True\n            self.end_token()",
        "            self.ended = True",
    ),
    Mutant(
        "a long last number is lost",
        SERVER,
        "        elif connection.tokens:\n",
        "        elif connection.tokens and not connection.ended:\n",
    ),
    Mutant("a token is a byte too short", CONNECTION, "MAX_TOKEN = 65536", "MAX_TOKEN = 65535"),
    Mutant("a token is a byte too long", CONNECTION, "MAX_TOKEN = 65536", "MAX_TOKEN = 65537"),
    Mutant(
        "a byte order mark is part of a number",
        CONNECTION,
        '.replace(BYTE_ORDER_MARK, b"")',
        "",
    ),
    # --- Fairness ---
    Mutant("a turn has no end", CONNECTION, " and time.monotonic() < ends", ""),
    Mutant("no number takes long", CONNECTION, "SLOW_DIGITS = 50", "SLOW_DIGITS = 1000"),
    Mutant("the slow lane has no order", SLOW_LANE, "DEADLINE = 10.0", "DEADLINE = 0.0"),
    Mutant(
        "a test goes on without its client",
        SLOW_LANE,
        "self.stopping or connection.sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)",
        "self.stopping",
    ),
    Mutant(
        "a test goes on for a client that has closed its connection",
        CONNECTION,
        "sent = self._begin_reply() if is_costly else 0",
        "sent = 0",
    ),
    Mutant(
        "a test goes on when the server stops",
        SLOW_LANE,
        "if self.stopping or ",
        "if ",
    ),
    Mutant(
        "a client keeps the slow lane to itself",
        SLOW_LANE,
        "        if connection.tokens and not connection.output:\n",
        "        while connection.tokens and takes_long(connection.tokens[0]):\n"
        "            connection.answer_next()\n            connection.send()\n"
        "        if connection.tokens and not connection.output:\n",
    ),
    Mutant(
        "a worker finishes its batch before it stops",
        SERVER,
        "            if self.stopping:\n                return\n            if key",
        "            if key",
    ),
    Mutant(
        "a number ends although its next digits are there",
        SERVER,
        "            self.end_quiet_numbers(now)\n",
        "            self.end_quiet_numbers(time.monotonic())\n",
    ),
    Mutant(
        "one new client for each round",
        SERVER,
        "self.take(len(ready))",
        "self.take(1)",
    ),
    # --- Ends ---
    Mutant("no client is given up", SERVER, "enable_keepalive(sock)  #", "pass  #"),
    Mutant("no probes", SERVER, "socket.SO_KEEPALIVE, True)", "socket.SO_KEEPALIVE, False)"),
    Mutant(
        "data waits for ever", SERVER, '    "TCP_USER_TIMEOUT": 30_000,  # ms; Linux only\n', ""
    ),
    Mutant("small answers wait for others", SERVER, "TCP_NODELAY, True)", "TCP_NODELAY, False)"),
    Mutant(
        "connections stay open at the stop",
        SERVER,
        "    for connection in connections.values():\n        connection.close()\n",
        "",
    ),
    Mutant(
        "what is in the queue delays the end",
        SERVER,
        "    queue.cancel_join_thread()  # the process may end with connections in the queue\n",
        "",
    ),
    Mutant("descriptors stay few", SERVER, "    cli.allow_open_files()\n", ""),
    Mutant(
        "no signal ends it",
        SERVER,
        "    cli.on_signal(waker.close)",
        "    cli.on_signal(bool)",
    ),
    Mutant(
        "the server takes localhost as it comes",
        SERVER,
        "!= socket.AF_INET)",
        "!= socket.AF_INET or True)",
    ),
    # --- The client ---
    Mutant("a client waits for ever", CLIENT, "else REPLY_TIMEOUT)", "else None)"),
    Mutant("a reply has no end", CLIENT, "        if len(reply) > MAX_REPLY:", "        if False:"),
    # --- The primality test ---
    Mutant("a base is not prime", PRIMES, "17, 19, 23", "17, 18, 23"),
    Mutant("a range has a base too few", PRIMES, "728_321, 7)", "728_321, 6)"),
    Mutant("a range is longer than proven", PRIMES, "3_474_749_660_383", "3_474_749_660_384"),
    Mutant("the Lucas test of a square has no end", PRIMES, "math.isqrt(n) ** 2 == n", "False"),
    # --- Waiting ---
    Mutant("an empty queue stays readable", QUEUE, "self._bell.recv(1)", "pass"),
    Mutant("a plain queue is never polled", SERVER, "self.take(BACKLOG)", "pass"),
    Mutant("only the last batch counts", SYSTEM, "ready += batch", "ready = batch"),
]
