"""The client libraries in another program: the READMEs' examples, and names that do not collide."""

import re
import textwrap

from labtools.catalog import ROOT
from tests.lab05.ring import Ring
from tests.lab06.cluster import Cluster
from tests.support.edits import copy_to_edit

OWN = ["rpc", "cli", "chord", "config", "client", "pipeline", "chord_pb2", "raft_pb2"]
PROGRAM = """
import asyncio, os, sys
import {own}
from google.protobuf import descriptor_pb2, descriptor_pool

for name in ("chord", "raft"):  # as its own generated files would
    file = descriptor_pb2.FileDescriptorProto(name=name + ".proto", package=name)
    file.message_type.add(name="Call")
    descriptor_pool.Default().Add(file)
sys.path += {folders!r}
process = lambda: (sys.excepthook, os.getcwd(), dict(os.environ), sys.path[:], sys.meta_path[:])
import grpc_tools.protoc
os.environ.update(GRPC_DNS_RESOLVER="ares", GRPC_ENABLE_FORK_SUPPORT="1")  # its choices stay
before, modules = process(), set(sys.modules)
import chord_client, raft_client

{examples}

async def both():
    async with chord_client.AsyncClient({registry!r}) as ring:
        async with raft_client.AsyncClient({server!r}) as cluster:
            print(await asyncio.gather(ring.get("nothing"), cluster.get("counter")))

asyncio.run(both())
asyncio.run(both())
left_open = raft_client.Client({server!r})
left_open.get("counter")
assert process() == before
files = {{n: getattr(sys.modules[n], "__file__", None) or "" for n in set(sys.modules) - modules}}
print(*sorted({{n.split(".")[0] for n in files if files[n].startswith(tuple({folders!r}))}}))
"""


def example(lab):
    text = (ROOT / lab / "README.md").read_text()
    return textwrap.dedent(re.search(r"^    import \w+_client\n(?:\n|    .*\n)+", text, re.M)[0])


def test_one_program_uses_both_from_copied_folders_beside_modules_of_the_same_names(
    spawn, tmp_path
):
    ring = Ring(spawn, 1)
    cluster = Cluster(spawn, tmp_path, 1)
    labs = ("lab05_chord", "lab06_raft")
    server = f"127.0.0.1:{cluster.ports[0]}"
    folders = [str(copy_to_edit(ROOT / lab, tmp_path / "é=1" / lab)) for lab in labs]
    for name in OWN:
        (tmp_path / f"{name}.py").touch()
    examples = "\n".join(map(example, labs)).replace('"127.0.0.1:5000"', repr(ring.address))
    examples = re.sub(r"127\.0\.0\.1:5000\d(?=\")", server, examples)
    text = PROGRAM.format(
        own=", ".join(OWN), folders=folders, examples=examples, registry=ring.address, server=server
    )
    (tmp_path / "program.py").write_text(text, "utf-8")
    program = spawn(tmp_path / "program.py")
    assert (program.wait(), program.err) == (0, "")
    found = ["a city on the Volga", "200", *["[None, '200']"] * 2, "chord_client raft_client"]
    assert program.lines == found
