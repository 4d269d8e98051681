"""Lab 5's AsyncioHost on an event loop in a thread, for tests that block; and fake servers."""

import asyncio
import contextlib
import gc
import threading
from concurrent.futures import ThreadPoolExecutor

from labtools.catalog import ROOT
from tests.support.harness import load

runtime = load(ROOT / "lab05_chord/serving/runtime.py")
connections = load(ROOT / "lab05_chord/network/connections.py")
codec = load(ROOT / "lab05_chord/network/codec.py")
rpc = load(ROOT / "lab05_chord/network/rpc.py")


class Loop:
    """A context with a `host`; at its end all servers and channels are closed."""

    def __enter__(self):
        self.host = runtime.AsyncioHost()
        self.servers = []
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()
        return self

    def run(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result(60)

    def call(self, port, method, request, timeout=5):
        return self.run(self.host.call(f"127.0.0.1:{port}", method, request, timeout))

    def serve(self, servicer, kind="Node"):
        """Run the servicer of a node, or of another service; return its port."""
        add_servicer = getattr(codec.services, f"add_{kind}ServiceServicer_to_server")

        async def start():
            server, port = runtime.listen("127.0.0.1", 0)
            add_servicer(servicer, server)
            await server.start()
            self.servers.append(server)
            return port

        return self.run(start())

    async def _close(self):
        for link in self.host.links._by_address.values():
            link.close()
        await asyncio.gather(*self.host.tasks, *(server.stop(1) for server in self.servers))

    def __exit__(self, *exception):
        self.run(self._close())
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()
        self.servers.clear()
        gc.collect()  # a thread of grpc.aio runs until its last object is gone


@contextlib.contextmanager
def serving(servicer, kind, server=None, port=0):
    """Run a servicer of ours as a node or a registry; yield its port."""
    options = [*rpc.SERVER_OPTIONS, connections.ANY_LENGTH]
    server = server or rpc.grpc.server(ThreadPoolExecutor(1000), options=options)
    add_servicer = getattr(codec.services, f"add_{kind}ServiceServicer_to_server")
    add_servicer(servicer, server)
    port = server.add_insecure_port(f"127.0.0.1:{port}")
    server.start()
    try:
        yield port
    finally:
        server.stop(0).wait()
