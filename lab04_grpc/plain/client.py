"""Call the server for each typed command: python3 client.py HOST:PORT

The stub, which protoc generates from service.proto, makes a remote call look like a local one.
Unlike a local one it may fail or never return, so each has a timeout and may raise RpcError.
"""

import logging
import sys
from contextlib import suppress

import grpc
import service_pb2 as pb
import service_pb2_grpc as rpc

TIMEOUT = 10  # s for a call
# By default gRPC waits up to two minutes before it tries a server again that was down.
OPTIONS = [("grpc.initial_reconnect_backoff_ms", 100), ("grpc.max_reconnect_backoff_ms", 100)]
OPTIONS += [("grpc.enable_http_proxy", 0)]  # By default gRPC sends every call to $http_proxy.


def run(server: rpc.TextToolsStub, command: str, rest: str) -> None:
    if command == "reverse":
        # Milestone 1: call reverse with the rest of the line, and print the reply (R6).
        reply = server.reverse(pb.ReverseRequest(text=rest), TIMEOUT)
        print(f'message: "{reply.message}"')
        # End.
    elif command == "split":
        # Milestone 2: call split with a blank as the delimiter, and print the reply (R7).
        reply = server.split(pb.SplitRequest(text=rest, delim=" "), TIMEOUT)
        print(f"number: {reply.number}")
        for part in reply.parts:
            print(f'parts: "{part}"')
        # End.
    elif command == "isprime":
        # Milestone 3: stream the numbers to isprime, and print each reply (R8).
        requests = [pb.IsPrimeRequest(num=int(word)) for word in rest.split()]
        for reply in server.isprime(iter(requests), TIMEOUT):
            print(reply.text)
        # End.
    elif command == "exit":
        # Milestone 4: end the program (R9).
        sys.exit()
        # End.
    elif command:
        print("Commands: reverse TEXT, split TEXT, isprime NUMBERS, exit")


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit("Usage: python3 client.py HOST:PORT")
    logging.basicConfig()  # Without this, gRPC hides the exceptions of a generator of requests.
    channel = grpc.insecure_channel(sys.argv[1], OPTIONS)
    with channel, suppress(KeyboardInterrupt, EOFError):
        server = rpc.TextToolsStub(channel)
        while True:
            command, _, rest = input("> ").partition(" ")
            try:
                run(server, command, rest)
            except grpc.RpcError as error:
                print(f"The call failed with {error.code().name}: {error.details()}")
            except ValueError as error:  # of a word that is no number
                print(error)


if __name__ == "__main__":
    main()
