"""The grader reads every form of what students send and print."""

import random
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from labtools.checks import primes
from labtools.checks.habits import Role
from labtools.checks.lab01.protocol import DATA
from labtools.checks.lab02.peers import Dialect, results
from labtools.checks.lab02.used_names import names_used_by
from labtools.grading.runner.judge import without_folders
from labtools.harness.protos import Services
from labtools.records.messages import fill, unfold


@pytest.mark.parametrize("message", [b"d | 1 |  x", b"d|1| x"])
def test_a_blank_at_the_start_of_the_data_is_not_taken_for_the_delimiter(message):
    assert DATA.fullmatch(message)[2] == b" x"


@pytest.mark.parametrize("words", ["is not prime", "isn’t a prime", "is non-prime", ": notprime"])
def test_a_denial_in_any_words_is_understood(words):
    assert primes.verdict(f"15 {words}") is False


@pytest.mark.parametrize(
    "line", ["{n} is {no}prime", "{yes}", "Is {n} prime?\n{yes}", "{n}: {yes:d}"]
)
def test_the_results_of_lab_2_are_read_in_any_form(line):
    wanted = {number: primes.is_prime(number) for number in primes.TWELVE}
    lines = []
    for number, is_prime in wanted.items():
        negation = "" if is_prime else "not "
        lines.append(line.format(n=number, yes=is_prime, no=negation))
    assert results("\n".join(["Connected to 127.0.0.1:5555", *lines])) == [*wanted.values()]


def test_a_reply_of_1_to_the_number_1_is_a_verdict():
    assert Dialect(replies={"1": True, "0": False}).shape(1, b"1") == "1"


def test_the_numbers_follow_the_seed():
    first, again, other = (primes.easy(random.Random(seed), 12) for seed in (1, 1, 2))
    assert first == again != other
    assert sum(n % 2 for n in set(first)) == 6


def fixed_ports(folder, source):
    (folder / "server.py").write_text(source)
    scene = SimpleNamespace(folder=folder, scripts={"server": "server.py"})
    return Role("server", ["{0}"], [5555])._fixed_ports(scene)


@pytest.mark.parametrize(
    "line",
    [
        "PORT = 8080",
        'bind(("", 8080))',
        "bind((HOST, 8080))",
        '"[::]:8080"',
        'f"{host}:8080"',
        "print('#'); PORT = '8080'  # it's not 5555",
        '"""Usage: server.py 5555"""\nPORT = 8080\n"""The end."""',
    ],
)
def test_a_fixed_port_is_told_from_a_buffer_size(tmp_path, line):
    assert fixed_ports(tmp_path, f"SIZE = 1024\n{line}\nrecv(4096)") == [8080]


@pytest.mark.parametrize(
    "text",
    [
        '"""\n>>> send("a", 1500)\n"""',
        "'''localhost:5555'''",
        "# PORT = 5555",
        'print("Usage: client.py 127.0.0.1:5555")',
        "add_argument('port', help='it\\'s like port=8080')",
        "PRIMES = [155557]",
    ],
)
def test_a_number_in_a_text_or_in_a_longer_number_is_no_port(tmp_path, text):
    assert fixed_ports(tmp_path, text) == []


@pytest.mark.parametrize(
    ("source", "is_used"),
    [
        ("from multiprocessing import Queue as Q\nQ()", True),
        ("import multiprocessing as mp\nmp.Queue()", True),
        ("from multiprocessing import *\nQueue()", True),
        ("from multiprocessing import Queue", False),
        ("import multiprocessing\nfrom queue import Queue\nQueue()", False),
    ],
)
def test_an_import_counts_if_it_is_used_even_beside_a_broken_draft(tmp_path, source, is_used):
    (tmp_path / "draft.py").write_text("print 'hello'")
    (tmp_path / "server.py").write_text(source)
    names = names_used_by(tmp_path, tmp_path / "server.py")
    assert ("multiprocessing.Queue" in names) == is_used


def test_a_reply_may_have_its_result_before_the_term(tmp_path):
    (tmp_path / "raft.proto").write_text(
        'syntax = "proto3"; message Reply { bool ok = 1; int32 term = 2; }'
        "service Raft { rpc RequestVote(Reply) returns (Reply); }"
    )
    method = Services(tmp_path).find("vote", "the RPC RequestVote")
    assert unfold(fill(method.output_type, [1, False])) == [False, 1]


@pytest.mark.parametrize(
    "others, taken",
    [
        ("Append Heartbeat appendEntries", "AppendEntries"),
        ("Append", "append_entries"),
        ("AppendToFile", "Heartbeat"),
    ],
)
def test_an_rpc_with_the_task_s_name_wins_and_else_the_shortest(others, taken):
    services = Services({"described": [], "complaint": ""})
    services.methods = [SimpleNamespace(name=name) for name in [*others.split(), taken]]
    assert services.find("append|heartbeat", "the RPC AppendEntries").name == taken


@pytest.mark.parametrize(
    "line",
    ["import old_pb2_grpc as rpc", "import grpc, old_pb2_grpc", "from old_pb2_grpc import SStub"],
)
def test_the_only_proto_file_is_compiled_under_the_imported_name(tmp_path, line):
    (tmp_path / "new.proto").write_text('syntax = "proto3"; service S {}')
    (tmp_path / "client.py").write_text(line)
    assert not Services(tmp_path).complaint
    assert "class SStub" in (tmp_path / "old_pb2_grpc.py").read_text()


@pytest.mark.parametrize("folder", ["of_a_test/submission", "of_the_gate/copy2"])
def test_a_traceback_names_a_script_without_its_temporary_folder(tmp_path, folder):
    scene = Mock(sandbox=Mock(home=tmp_path / "of_a_test"))
    line = f'File "{tmp_path / folder / "server.py"}", line 8'
    assert without_folders(scene, line) == 'File "server.py", line 8'
