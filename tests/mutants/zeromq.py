"""Faults planted in lab 3."""

from tests.mutants import Mutant

TESTS = [
    "tests/lab03/test_core.py",
    "tests/lab03/test_fuzz.py",
    "tests/lab03/test_assignment.py",
    "tests/lab03/test_scripts.py",
    "tests/lab03/test_answers.py",
    "tests/lab03/test_keywords.py",
    "tests/lab03/test_hostile.py",
    "tests/lab03/test_restarts.py",
    "tests/lab03/test_limits.py",
    "tests/lab03/test_floods.py",
    "tests/lab03/test_network.py",
    "tests/all_labs/test_verbose.py::test_lab_3_logs_each_line_and_worker",
    "tests/all_labs/test_verbose.py::test_lab_3s_workers_log_when_the_server_goes_and_comes_back",
    "tests/all_labs/test_addresses.py::test_a_host_that_does_not_exist_is_one_line_and_exit_1",
    "tests/all_labs/test_name_servers.py::test_ctrl_c_ends_a_server_that_waits_for_a_name_server",
    "tests/all_labs/test_streams.py::test_a_client_that_cannot_write_ends_with_one_line_and_exit_1",
]

SOCKETS = "lab03_zmq/sockets.py"
DESCRIPTORS = "lab03_zmq/descriptors.py"
SERVER = "lab03_zmq/server.py"
WORKER = "lab03_zmq/worker.py"
CLIENT = "lab03_zmq/client.py"
PROMPT = "lab03_zmq/prompt.py"

MUTANTS = [
    # --- Sockets ---
    Mutant("no probes", SOCKETS, "    zmq.TCP_KEEPALIVE: 1,\n", ""),
    Mutant("a line without a way delays the end", SOCKETS, "    zmq.LINGER: 0,\n", ""),
    Mutant(
        "an answer may be no longer than a line",
        SERVER,
        "MAX_ANSWER = 1 << 17",
        "MAX_ANSWER = MAX_LINE",
    ),
    Mutant(
        "a port of the wrong type is tried only once",
        SOCKETS,
        "            self.connect_again()\n",
        "            pass\n",
    ),
    Mutant("a socket has no source", SOCKETS, "{any_source};", ""),
    # --- Server ---
    Mutant(
        "clients that have just come miss an answer",
        SERVER,
        "        self.client_outputs.get(zmq.EVENTS)\n",
        "",
    ),
    Mutant(
        "any number of lines waits at the start",
        SERVER,
        " and len(self.waiting) < MAX_WAITING",
        "",
    ),
    Mutant(
        "seconds for milliseconds",
        SERVER,
        "self.waiting[0][0] - time.monotonic()) * 1000",
        "self.waiting[0][0] - time.monotonic())",
    ),
    Mutant(
        "what waits is forgotten",
        SERVER,
        "in waiting:\n                self.route(*line)\n",
        "in waiting:\n                pass\n",
    ),
    Mutant(
        "a full queue drops lines",
        SERVER,
        "worker_inputs.setsockopt(zmq.XPUB_NODROP, True)",
        "worker_inputs.setsockopt(zmq.XPUB_NODROP, False)",
    ),
    Mutant(
        "a full queue drops answers",
        SERVER,
        "client_outputs.setsockopt(zmq.XPUB_NODROP, True)  # a send waits while a queue is full",
        "client_outputs.setsockopt(zmq.XPUB_NODROP, False)",
    ),
    Mutant(
        "answers wait for a client that never reads",
        SERVER,
        "sndtimeo = int(SLOW_CLIENT_TIMEOUT * 1000)",
        "sndtimeo = -1",
    ),
    Mutant(
        "after one slow client all queues drop answers",
        SERVER,
        "            self.client_outputs.setsockopt(zmq.XPUB_NODROP, True)\n",
        "",
    ),
    Mutant(
        "a subscription to a part of a word counts",
        SERVER,
        "line.startswith(topic) and not within_word",
        "line.startswith(topic)",
    ),
    Mutant(
        "a word ends at a hyphen",
        SERVER,
        "next_character.strip()",
        "next_character.isalnum()",
    ),
    Mutant("all keywords are named", SERVER, "MAX_TOPICS_NAMED = 20", "MAX_TOPICS_NAMED = 30_000"),
    Mutant("long keywords are named whole", SERVER, "topic[:MAX_TOPIC_SHOWN]", "topic"),
    Mutant(
        "a line too long is taken",
        SERVER,
        "            socket.maxmsgsize = MAX_LINE\n",
        "            pass\n",
    ),
    Mutant(
        "a line of many frames may have any length",
        SERVER,
        "if len(line) <= MAX_LINE:",
        "if line is not None:",
    ),
    # --- Descriptors ---
    Mutant("the last descriptors are used", DESCRIPTORS, "SPARE = 16", "SPARE = -1"),
    Mutant("no more descriptors are asked for", DESCRIPTORS, "MAX_OPEN = 10_000", "MAX_OPEN = 64"),
    # --- Workers ---
    Mutant(
        "answers grow by decoding",
        WORKER,
        'data.decode("utf-8", "surrogateescape")',
        'data.decode("utf-8", "replace")',
    ),
    Mutant(
        "a busy worker keeps quiet",
        WORKER,
        "        else:\n            self.send(f",
        "        else:\n            str(f",
    ),
    Mutant(
        "a line is read only when the one before is answered",
        WORKER,
        "while not self.backlog or (time.monotonic() <= until and has_message(self.inputs)):",
        "while not self.backlog:",
    ),
    Mutant(
        "in a flood a worker only reads",
        WORKER,
        "(time.monotonic() <= until and has_message(self.inputs))",
        "has_message(self.inputs)",
    ),
    Mutant(
        "a worker's full queue drops answers",
        WORKER,
        "self.outputs.setsockopt(zmq.XPUB_NODROP, True)",
        "self.outputs.setsockopt(zmq.XPUB_NODROP, False)",
    ),
    # --- Client ---
    Mutant("answers land in the typed line", PROMPT, "self.at_prompt and is_editing()", "False"),
    Mutant(
        "a busy server is not told", CLIENT, '("no worker takes", "busy")', '("no worker takes",)'
    ),
    Mutant(
        "a known keyword takes any answer",
        CLIENT,
        "found is not None and same(found.groups(), arguments)",
        "found is not None",
    ),
    Mutant(
        "what a worker says of a longer line is taken",
        CLIENT,
        'answer[len(line) :].lstrip().startswith(":")',
        "not answer[len(line) :].lstrip()[:1].isalnum()",
    ),
    Mutant(
        "a worker answers its own answers",
        WORKER,
        " and not line.endswith(self.usage)",
        "",
    ),
    Mutant(
        "a name counts as an IPv4 address",
        SOCKETS,
        '":" in find_address(host)',
        '":" in host',
    ),
]
