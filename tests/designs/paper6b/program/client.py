"""A command line for the replicated key-value store. Usage: python3 client.py"""

from contextlib import suppress

import grpc
import raft_pb2 as pb
import raft_pb2_grpc as pb_grpc

# In seconds: longer than a server waits for a commit, and within the 4 s for a failed call.
CALL_TIMEOUT = 3.5

USAGE = (
    "Commands: connect HOST PORT, getleader, suspend SECONDS, setval KEY VALUE, getval KEY, quit"
)


class Client:
    def __init__(self):
        self.address = None

    def call(self, rpcName, request):
        # A channel for each call: an old one would wait before it tries a failed server again.
        options = [("grpc.enable_http_proxy", 0)]
        with grpc.insecure_channel(self.address, options=options) as channel:
            rpc = getattr(pb_grpc.ReplicatedStoreStub(channel), rpcName)
            return rpc(request, timeout=CALL_TIMEOUT)

    def execute(self, words):
        match words:
            case ["connect", host, port]:
                self.address = f"{host}:{port}"
            case ["connect", address]:
                self.address = address
            case _ if self.address is None:
                print("Choose a server first: connect HOST PORT")
            case ["getleader"]:
                leader = self.call("GetLeader", pb.Nothing())
                print(f"{leader.leaderId} {leader.address}" if leader.address else "No leader")
            case ["suspend", seconds] if seconds.isdecimal():
                self.call("Suspend", pb.Pause(seconds=int(seconds)))
            case ["setval", key, value]:
                outcome = self.call("SetVal", pb.Command(key=key, value=value))
                print(outcome.success)
            case ["getval", key]:
                lookup = self.call("GetVal", pb.Query(key=key))
                print(lookup.value if lookup.found else None)
            case _:
                print(USAGE)

    def readCommands(self):
        while True:
            words = input("> ").split()
            if words == ["quit"]:
                return
            if not words:
                continue
            try:
                self.execute(words)
            except grpc.RpcError:
                print(f"The server {self.address} is unavailable")
            except ValueError as error:  # an argument that its field cannot hold
                print(f"Bad argument: {error}")


def main():
    with suppress(KeyboardInterrupt, EOFError):
        print("The client starts")
        Client().readCommands()
    print("The client ends")


if __name__ == "__main__":
    main()
