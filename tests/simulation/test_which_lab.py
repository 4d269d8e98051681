"""`labs simulate` tells the lab by what a program offers and does, or takes the user's word."""

import shutil

import pytest

from labtools.catalog import plain_folder
from labtools.lab_folder import NotRunnable
from labtools.simulation.commands.preparing import prepare
from tests.simulation.planted import UNTIL_FOUND, edited, options_in, searching, simulate

OPTION = (
    '    parser.add_argument("--data-dir", type=Path, metavar="DIR", help="default: data/ID")\n'
)
BY_POSITION = [
    ("server.py", OPTION, ""),
    ("server.py", "parser.parse_args()", "parser.parse_args(sys.argv[1:2])"),
    ("server.py", 'args.data_dir or Path("data", str(args.id))', "Path(sys.argv[3])"),
]


def with_proto(parent, lab, proto_lab, *edits):
    folder = edited(parent, lab, *edits)
    shutil.copy(plain_folder(proto_lab) / "raft.proto", folder)
    return folder


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lab", "proto_lab", "edits", "remark"),
    [
        ("6c", "6c", BY_POSITION, ""),
        (
            "6b",
            "6c",
            [("server.py", "import grpc", "import grpc  # TODO: --data-dir")],
            "does not use its --data-dir",
        ),
        ("6", "6c", [], "has no method SetVal"),
        ("6", "6b", [], "has no method SetVal"),
        ("6b", "6b", [], ""),
    ],
)
def test_the_first_run_tells_the_lab(tmp_path, lab, proto_lab, edits, remark):
    folder = with_proto(tmp_path, lab, proto_lab, *edits)
    with searching(folder, tmp_path / "spare") as search:
        assert search.habits.lab == lab
        said = search.lab.why_only(lab)
    assert remark in said and bool(said) == bool(remark)


@pytest.mark.slow
def test_a_named_lab_counts_and_is_in_the_command_that_repeats(tmp_path):
    folder = with_proto(tmp_path, "6b", "6c")
    found = simulate(folder, "--lab", "6c", *UNTIL_FOUND)
    assert "R2 of lab 6c" in found.stdout.splitlines()[0]
    assert "--lab 6c --seed" in found.stdout
    assert simulate(folder, "--lab", "6c", *options_in(found.stdout)).returncode == 1


@pytest.mark.parametrize(("name", "why"), [("6b", "the RPC SetVal"), ("6c", "is not of lab 6c")])
def test_a_named_lab_needs_its_rpcs(tmp_path, name, why):
    with pytest.raises(NotRunnable, match=why):
        prepare(plain_folder(6), tmp_path, name)
