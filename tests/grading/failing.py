"""Programs that fail a check, and a failed outcome, for the tests of what a failure shows."""

import re
import subprocess
import sys
from dataclasses import replace

from labtools.catalog import ROOT, plain_folder
from labtools.datatypes.failures import Failure
from labtools.datatypes.jobs import Outcome
from labtools.grading.runner.line_log import LineLog
from labtools.grading.runner.source import Sources
from tests.grading.samples import put
from tests.support.edits import change, copy_to_edit

CHECKS = """
from labtools.author import *
from labtools.harness import grpc_server

lab = Lab("store", programs={"server": "server.py PORT"})

@check(points=1)
def overwrites(scene):
    pass

@scenario_of(overwrites)
def twice(scene):
    server = scene.serve_grpc("server")
    if scene.is_attached:
        grpc_server.ANSWER_TIME = 1e-9  # No reply could meet this deadline.
    for text in "old", "new":
        server.call("Put", text)
        if not scene.is_attached:
            server.program.expect(f"got {text}")
    require(server.call("Get").text == "new", "Get returns new", "old", certain=True)
"""
PROTO = """syntax = "proto3";
message Text { string text = 1; }
service Store { rpc Put(Text) returns (Text); rpc Get(Text) returns (Text); }
"""
ASYNCIO = """import asyncio, concurrent.futures, sys, time, grpc, store_pb2, store_pb2_grpc
values = {}
class Store:
    async def Put(self, request, context):
        print("got", request.text)
        values.setdefault("<k>", request.text)
        return request
    async def Get(self, request, context):
        breakpoint()
        await asyncio.sleep(0.1)
        if not values:
            return request
        return store_pb2.Text(text=values["<k>"])
async def main():
    server = grpc.aio.server(concurrent.futures.ThreadPoolExecutor())
    store_pb2_grpc.add_StoreServicer_to_server(Store(), server)
    server.add_insecure_port(f"127.0.0.1:{sys.argv[1]}")
    await server.start()
    while True:
        await asyncio.sleep(0.01)
asyncio.run(main())
"""
THREADS = re.sub(r"async |await |\.aio|asyncio.run", "", ASYNCIO).replace("asyncio.", "time.")
TRACING = """import runpy, sys
from labtools.sandbox import tracer
from labtools.slicing import usage, values
sys.modules.update(_labs_usage=usage, _labs_values=values)
tracer.install(sys.argv[1], sys.argv[2], "server")
runpy.run_path(sys.argv[3])
"""


def failed(expected="new", steps=("Get",), **fields):
    failure = Failure("wrong", steps=[*steps], printed=[["secret"]], untraced="no time")
    return Outcome("failed", expected, "old", certain=True, failure=replace(failure, **fields))


def planted(folder, lab, name, right, wrong):
    path = copy_to_edit(plain_folder(lab), folder / "planted") / name
    change(path, right, wrong)
    return path.parent


def traced(folder, program):
    """Return the steps of a program, and what it has printed."""
    put(folder, {"copy/server.py": program, "log": ""})
    paths = folder / "log", folder, folder / "copy/server.py"
    command = [sys.executable, "-c", TRACING, *paths]
    done = subprocess.run(command, cwd=ROOT, check=True, capture_output=True, text=True)
    with open(folder / "log", "rb") as file:
        log = LineLog(file, Sources(folder / "copy"), set())
        log.read()
    return log.steps, done.stdout
