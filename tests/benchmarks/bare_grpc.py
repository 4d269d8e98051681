"""Bare gRPC programs, the limits of labs 4 to 6; see bare.py.

python3 bare_grpc.py grpc-server
"""

import sys
from pathlib import Path

from bare import HOST, main, program, ready

# --- Lab 4 ---


@program
def grpc_server() -> None:
    """Echo through the RPCs of lab 4, with the defaults of grpc."""
    import grpc

    messages, services = _text_tools(grpc)

    class Echo(services.TextToolsServicer):
        def reverse(self, request, context):
            return messages.ReverseReply(message=request.text)

        def isprime(self, requests, context):
            for request in requests:
                yield messages.IsPrimeReply(text=f"{request.num}")

    _serve(grpc, services, Echo(), 10)


@program
def grpc_aio_server() -> None:
    """Echo through the RPCs of lab 4, with asyncio."""
    import grpc

    messages, services = _text_tools(grpc)

    class Echo(services.TextToolsServicer):
        async def reverse(self, request, context):
            return messages.ReverseReply(message=request.text)

        async def isprime(self, requests, context):
            async for request in requests:
                yield messages.IsPrimeReply(text=f"{request.num}")

    _serve_aio(grpc, services, Echo())


# --- Labs 5 and 6 ---


@program
def grpc_chain() -> None:
    """Call the servers that a request names one after the other, then answer."""
    from functools import cache

    import grpc

    messages, services = _text_tools(grpc)

    @cache
    def stub(address: str):
        return services.TextToolsStub(grpc.insecure_channel(address))

    class Chain(services.TextToolsServicer):
        def reverse(self, request, context):
            for address in request.text.split():
                stub(address).reverse(messages.ReverseRequest(), timeout=5)
            return messages.ReverseReply(message="done")

    _serve(grpc, services, Chain(), 32)


@program
def grpc_replica() -> None:
    """Answer each message of a stream, after the servers in its header "replicas" have answered.

    An owner of a key cannot do with less, unless its messages carry several calls.
    """
    from functools import cache

    import grpc

    messages, services = _text_tools(grpc)

    @cache
    def stub(address: str):
        return services.TextToolsStub(grpc.aio.insecure_channel(address))

    class Replica(services.TextToolsServicer):
        async def isprime(self, requests, context):
            addresses = dict(context.invocation_metadata()).get("replicas", "").split()
            replicas = [stub(address).isprime() for address in addresses]
            async for request in requests:
                for replica in replicas:
                    await replica.write(request)
                for replica in replicas:
                    await replica.read()
                yield messages.IsPrimeReply(text="done")
            for replica in replicas:
                replica.cancel()

    _serve_aio(grpc, services, Replica())


@program
def grpc_fan_out(size: int) -> None:
    """Call the servers that a request names all at once, and answer after the first reply.

    Only one request of `size` makes calls, like a Raft leader that sends `size` writes together. A
    leader of three servers cannot do with less.
    """
    import asyncio
    import itertools
    from functools import cache

    import grpc

    messages, services = _text_tools(grpc)
    numbers = itertools.count()

    @cache
    def stub(address: str):
        return services.TextToolsStub(grpc.aio.insecure_channel(address))

    class FanOut(services.TextToolsServicer):
        async def reverse(self, request, context):
            addresses = [] if next(numbers) % size else request.text.split()
            calls = [
                asyncio.ensure_future(stub(address).reverse(messages.ReverseRequest(), timeout=5))
                for address in addresses
            ]
            if calls:
                await asyncio.wait(calls, return_when=asyncio.FIRST_COMPLETED)
            return messages.ReverseReply(message="done")

    _serve_aio(grpc, services, FanOut())


def _text_tools(grpc) -> tuple:
    """Return (messages, services) of lab 4's .proto."""
    sys.path.insert(0, str(Path(__file__).parent.parent.parent / "lab04_grpc"))
    return grpc.protos_and_services("service.proto")


def _serve(grpc, services, servicer, threads: int) -> None:
    """Serve with this number of threads."""
    from concurrent import futures

    server = grpc.server(futures.ThreadPoolExecutor(threads))
    services.add_TextToolsServicer_to_server(servicer, server)
    port = server.add_insecure_port(f"{HOST}:0")
    server.start()
    ready(port)
    server.wait_for_termination()


def _serve_aio(grpc, services, servicer) -> None:
    """Serve with asyncio."""
    import asyncio

    async def serve() -> None:
        server = grpc.aio.server()
        services.add_TextToolsServicer_to_server(servicer, server)
        port = server.add_insecure_port(f"{HOST}:0")
        await server.start()
        ready(port)
        await server.wait_for_termination()

    asyncio.run(serve())


if __name__ == "__main__":
    main()
