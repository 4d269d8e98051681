"""Faults planted in lab 1."""

from tests.mutants import Mutant

TESTS = [
    "tests/lab01/test_core.py",
    "tests/lab01/test_messages.py",
    "tests/lab01/test_sessions.py",
    "tests/lab01/test_server.py",
    "tests/lab01/test_systems.py",
    "tests/lab01/test_wire.py",
    "tests/lab01/test_assignment.py",
    "tests/lab01/test_client.py",
    "tests/lab01/test_progress.py",
    "tests/lab01/test_network.py",
    "tests/lab01/test_disk.py",
    "tests/lab01/test_files.py",
    "tests/lab01/test_folder.py",
    "tests/lab01/test_permissions.py",
    "tests/lab01/test_leftovers.py",
    "tests/lab01/test_scripts.py",
    "tests/lab01/test_hostile.py",
    "tests/all_labs/test_verbose.py::test_lab_1_logs_each_upload",
    *(
        f"tests/all_labs/test_addresses.py::{test}"
        for test in (
            "test_a_taken_port_is_one_line_naming_it_and_exit_1[lab01_udp/server.py-arguments0]",
            "test_a_server_name_that_does_not_resolve_is_one_line[no..name-lab01_udp-more0]",
        )
    ),
]

CORE = "lab01_udp/stop_and_wait.py"
MESSAGES = "lab01_udp/messages.py"
ENDPOINT = "lab01_udp/endpoint.py"
FILES = "lab01_udp/files.py"
UNIX = "lab01_udp/system/unix.py"
WINDOWS = "lab01_udp/system/windows.py"
SERVER = "lab01_udp/server.py"
CLIENT = "lab01_udp/client.py"

BEFORE_THE_CLOCK = """\
        data = file.read(sender.room)
        if not data:
            raise TransferFailed("the file has shrunk while it was sent")
"""

MUTANTS = [
    # --- The protocol ---
    Mutant(
        "only expected data is a sign of life",
        CORE,
        "  # some clients end with an empty message\n        session.heard_at",
        "  # some clients end with an empty message\n            session.heard_at",
    ),
    Mutant(
        "a duplicate start is no sign of life",
        CORE,
        "self._open(start, address, now)\n        session.heard_at = now\n",
        "self._open(start, address, now)\n",
    ),
    Mutant(
        "a later ack changes the buf_size",
        CORE,
        "        if self.buf_size is None:\n            if buf_size is None:\n"
        "                return False\n            self.buf_size",
        "        if buf_size is None and self.buf_size is None:\n            return False\n"
        "        if buf_size is not None:\n            self.buf_size",
    ),
    Mutant(
        "a second upload counts as a duplicate",
        CORE,
        "session.beginnings = max(1, session.beginnings)",
        "pass",
    ),
    Mutant(
        "late duplicates of the first messages begin an upload again",
        CORE,
        "and session.beginnings == 2:",
        "and False:",
    ),
    Mutant(
        "another upload gets the ack of the one before",
        CORE,
        'raise Refused(f"{session.start.filename}: a late duplicate, or another upload of it")',
        "return session",
    ),
    Mutant(
        "signs of another upload are never forgotten",
        CORE,
        "            session.beginnings = 0\n",
        "",
    ),
    Mutant(
        "a late start message ends the upload after it",
        CORE,
        "start == session.replaced",
        "False",
    ),
    Mutant(
        "all clients may fill the receive buffer",
        SERVER,
        "min(path_buf_size(client), fair)",
        "path_buf_size(client)",
    ),
    Mutant(
        "the deadline drifts",
        CORE,
        "        self._deadline = now + RETRY_AFTER\n        return self._in_flight",
        "        self._deadline += RETRY_AFTER\n        return self._in_flight",
    ),
    Mutant(
        "a longer number gets no room",
        CORE,
        'header = encode_data(next_seqno, b"")',
        'header = encode_data(1, b"")',
    ),
    Mutant(
        "a finished session goes with the unfinished ones",
        CORE,
        "KEEP_FINISHED if self.finished and not begins_again else ABANDON_AFTER",
        "ABANDON_AFTER",
    ),
    Mutant(
        "a stale ack is taken",
        CORE,
        "next_seqno != self.seqno + 1:",
        "next_seqno > self.seqno + 1:",
    ),
    Mutant(
        "a finished session appends",
        CORE,
        "if seqno == session.next_seqno and not session.finished:",
        "if seqno == session.next_seqno:",
    ),
    Mutant(
        "the ack to start needs no buf_size", CORE, "= self.buf_size and datagram", "= datagram"
    ),
    Mutant("a blank belongs to the delimiter", MESSAGES, '(b" | ", b"|")', '(b"|", b" | ")'),
    # --- The network ---
    Mutant(
        "the answer comes from any address",
        ENDPOINT,
        "            if self._wildcard:\n",
        "            if False:\n",
    ),
    Mutant(
        "the IPv6 header counts as that of IPv4",
        ENDPOINT,
        "socket.IPPROTO_IPV6, 24, 48",
        "socket.IPPROTO_IPV6, 24, 28",
    ),
    Mutant(
        "the server takes localhost as it comes",
        ENDPOINT,
        "!= socket.AF_INET)  # as the client does",
        "!= socket.AF_INET or True)  # as the client does",
    ),
    Mutant(
        "the client takes localhost as it comes",
        CLIENT,
        "!= socket.AF_INET)  # as the server does",
        "!= socket.AF_INET or True)  # as the server does",
    ),
    Mutant(
        "a report on sending ends the upload",
        CLIENT,
        "        except OSError as error:  # perhaps",
        "        except ConnectionRefusedError as error:  # perhaps",
    ),
    Mutant(
        "a report on receiving ends the upload",
        CLIENT,
        "OSError as error:\n            self.trouble = error.strerror\n            return",
        "ConnectionRefusedError as error:\n            self.trouble = ''\n            return",
    ),
    Mutant(
        "the client connects once",
        CLIENT,
        "            self._connect()  # perhaps there was no route when the socket was connected\n",
        "",
    ),
    Mutant(
        "a report on an earlier datagram costs one",
        CLIENT,
        "suppress(OSError):\n                self._sock.send(message)\n",
        "suppress(OSError):\n                pass\n",
    ),
    Mutant(
        "old trouble is reported",
        CLIENT,
        '        self.trouble = ""\n        return',
        "        return",
    ),
    # --- The disk ---
    Mutant(
        "the absence of the server is silence",
        SERVER,
        "min(now - self._called_at, 1.5 * TICK)",
        "now - self._called_at",
    ),
    Mutant(
        "a save is silence",
        SERVER,
        "receiver.expire(clock.listened - TICK)",
        "receiver.expire(clock.listened + 0.3)",
    ),
    Mutant("a sync waits for 32 MB", FILES, "FIRST_LIMIT = 2 << 20", "FIRST_LIMIT = 32 << 20"),
    Mutant(
        "the pace never slows down",
        FILES,
        "        if seconds_for_all > SYNC_TIME:",
        "        if False:",
    ),
    Mutant(
        "the pace never speeds up",
        FILES,
        "        elif seconds_for_all < SYNC_TIME / 2:",
        "        elif False:",
    ),
    Mutant(
        "each upload has the disk to itself", FILES, "self._limit // self.uploads)", "self._limit)"
    ),
    Mutant("uploads are counted for ever", FILES, "self._pace.uploads -= 1\n        with", "with"),
    Mutant("the last part of a block is lost", FILES, "self._write_block()  #", "pass  #"),
    Mutant("a device in small letters is a file", WINDOWS, " | re.IGNORECASE", ""),
    Mutant(
        "the folder is not synced",
        UNIX,
        "sync(folder)",
        "pass",
    ),
    Mutant(
        "a file system without locks refuses",
        UNIX,
        "        with contextlib.suppress(OSError):  # this file system has no locks\n",
        "        if True:\n",
    ),
    Mutant(
        "a new file is not looked at again",
        UNIX,
        "        if os.fstat(fd).st_nlink:\n",
        "        if True:\n",
    ),
    Mutant(
        "a folder that cannot be written is taken",
        UNIX,
        "if not os.access(",
        "if False and not os.access(",
    ),
    Mutant(
        "remains stay",
        UNIX,
        "remove(folder, name)",
        "pass",
    ),
    Mutant(
        "what is locked is taken for remains",
        UNIX,
        "        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)\n",
        "",
    ),
    Mutant(
        "the size of a small file is trusted", CLIENT, "TRUSTED_SIZE = 4096", "TRUSTED_SIZE = -1"
    ),
    Mutant(
        "an endless file of no size is read",
        CLIENT,
        "    if len(data) > MAX_UNSIZED:",
        "    if False:",
    ),
    # --- At the worst moment ---
    Mutant(
        "an answer waits for room in the send buffer",
        ENDPOINT,
        "control, system.DONT_WAIT, client",
        "control, 0, client",
    ),
    Mutant(
        "one late duplicate of each message replaces a file",
        CORE,
        "has_more = session.finished or ",
        "has_more = ",
    ),
    Mutant(
        "a second upload has one second for its first data message",
        CORE,
        "if self.finished and not begins_again else",
        "if self.finished else",
    ),
    Mutant(
        "the time that reading the file takes counts as the server's",
        CLIENT,
        BEFORE_THE_CLOCK + "        now = time.monotonic()  # after read(), which may take long\n",
        "        now = time.monotonic()\n" + BEFORE_THE_CLOCK,
    ),
]
