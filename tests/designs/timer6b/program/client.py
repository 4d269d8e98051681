import grpc
import raft_pb2 as pb2
import raft_pb2_grpc as pb2_grpc

address = None


def run(command, args):
    with grpc.insecure_channel(address, [("grpc.enable_http_proxy", 0)]) as channel:
        stub = pb2_grpc.RaftStub(channel)
        if command == "getleader":
            r = stub.GetLeader(pb2.GetLeaderRequest(), timeout=3)
            print(f"{r.leader_id} {r.address}" if r.address else "No leader")
        elif command == "suspend":
            stub.Suspend(pb2.SuspendRequest(period=int(args[0])), timeout=3)
        elif command == "setval":
            print(stub.SetVal(pb2.SetValRequest(key=args[0], value=args[1]), timeout=3).success)
        elif command == "getval":
            r = stub.GetVal(pb2.GetValRequest(key=args[0]), timeout=3)
            print(r.value if r.success else None)
        else:
            print("Unknown command")


print("The client starts")
while True:
    try:
        words = input("> ").split()
        if not words:
            continue
        if words[0] == "quit":
            break
        if words[0] == "connect":
            address = ":".join(words[1:])
        elif address is None:
            print("Connect first")
        else:
            run(words[0], words[1:])
    except grpc.RpcError:
        print(f"The server {address} is unavailable")
    except (IndexError, ValueError):
        print("Wrong arguments")
    except (KeyboardInterrupt, EOFError):
        break
print("The client ends")
