"""Ask one server of a Raft cluster at a time: python3 client.py"""

from contextlib import suppress

import grpc
import raft_pb2 as pb
import raft_pb2_grpc as rpc

TIMEOUT = 2  # s for a call
SETVAL_TIMEOUT = 4  # s; the server itself waits for a majority
OPTIONS = [("grpc.enable_http_proxy", 0)]  # By default gRPC sends every call to $http_proxy.
USAGE = "connect HOST PORT, then getleader, suspend SECONDS, setval KEY VALUE, getval KEY or quit"


def run(server: rpc.RaftStub, words: list[str]) -> None:
    match words:
        case ["getleader"]:
            # Milestone 4: as in your lab 6.
            reply = server.GetLeader(pb.GetLeaderRequest(), TIMEOUT)
            print(f"{reply.leader_id} {reply.address}" if reply.address else "No leader is known")
            # End.
        case ["suspend", period] if period.isdecimal() and len(period) < 10:
            # Milestone 4: as in your lab 6.
            server.Suspend(pb.SuspendRequest(period=int(period)), TIMEOUT)
            # End.
        case ["setval", key, value]:
            # Milestone 4: call SetVal, and print its result (R12).
            print(server.SetVal(pb.SetValRequest(key=key, value=value), SETVAL_TIMEOUT).success)
            # End.
        case ["getval", key]:
            # Milestone 4: call GetVal, and print the value or None (R12).
            reply = server.GetVal(pb.GetValRequest(key=key), TIMEOUT)
            print(reply.value if reply.success else None)
            # End.
        case _:
            print("Commands:", USAGE)


def main() -> None:
    print("The client starts")
    address = ""
    with suppress(KeyboardInterrupt, EOFError):
        while (words := input("> ").split()) != ["quit"]:
            if words[:1] == ["connect"]:
                address = ":".join(words[1:])
            elif words and not address:
                print("Commands:", USAGE)
            elif words:
                try:
                    with grpc.insecure_channel(address, OPTIONS) as channel:
                        run(rpc.RaftStub(channel), words)
                except grpc.RpcError as error:
                    # Milestone 4: as in your lab 6.
                    print(f"The server {address} is unavailable ({error.code().name})")
                    # End. Starter: print(error.code().name)
    print("The client ends")


if __name__ == "__main__":
    main()
