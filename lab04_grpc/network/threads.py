"""A thread for each call of a gRPC server, and a refusal if the system allows no further thread.

With a ThreadPoolExecutor alone, one thread that cannot start would end the server's loop for good.
"""

from collections.abc import Callable
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from typing import Any

from .rpc import grpc

_MAX_IDLE = 64  # threads that are kept for later calls


class Threads(Executor, grpc.ServerInterceptor):
    """A server's executor and its interceptor.

    For each call, one thread of gRPC calls intercept_service() and then submit(). So the first can
    reserve a thread for the second.
    """

    def __init__(self) -> None:
        self._idle: list[Executor] = []
        self._refuser = _start_thread()

    def intercept_service(self, find_method: Callable[[Any], Any], call: Any) -> Any:
        if not self._idle:
            try:
                self._idle.append(_start_thread())
            except RuntimeError:
                return grpc.stream_stream_rpc_method_handler(_refuse)  # It awaits no request.
        return find_method(call)

    def submit[T](self, work: Callable[..., T], /, *args: Any, **options: Any) -> Future[T]:
        if not self._idle:
            return self._refuser.submit(work, *args, **options)
        thread = self._idle.pop()
        done = thread.submit(work, *args, **options)
        done.add_done_callback(lambda done: self._release(thread))
        return done

    def _release(self, thread: Executor) -> None:
        if len(self._idle) < _MAX_IDLE:
            self._idle.append(thread)
        else:
            thread.shutdown(wait=False)


def _start_thread() -> Executor:
    """Return an executor whose one thread runs; raise RuntimeError if that cannot start."""
    thread = ThreadPoolExecutor(1)
    thread.submit(lambda: None)
    return thread


def _refuse(requests: object, context: grpc.ServicerContext) -> None:
    context.abort(grpc.StatusCode.RESOURCE_EXHAUSTED, "the server cannot start another thread")
