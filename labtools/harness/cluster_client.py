"""A client of a gRPC cluster: it retries, records its operations, and judges their order."""

import itertools
import time
from collections.abc import Callable, Sequence
from typing import Any

import grpc

from labtools.datatypes.failures import NO_STEP
from labtools.harness.calls import Caller
from labtools.harness.cluster import Cluster
from labtools.harness.grpc_server import method_named, request_of
from labtools.harness.program import HOST
from labtools.harness.protos import status_of
from labtools.harness.scene import Scene
from labtools.harness.verdicts import Failed, Unsafe
from labtools.harness.waits import failure
from labtools.records.calls import Call
from labtools.records.linearizability import IMPOSSIBLE, can_be_ordered, conflicting
from labtools.records.messages import show
from labtools.records.operations import Operation

_TRY_TIME = 3.0  # s for one reply
_PAUSE = 0.05  # s before a retry


def unexplained(operations: list[Operation]) -> str:
    """Return the result of `conflicting` in words."""
    return f"no order of the operations explains: {'; and '.join(map(str, operations))}"


def _describe_possible_states(
    operations: list[Operation], wrong: Operation, apply: Callable[[Any, Any], object]
) -> str:
    """Return the states that an operation could find, each with the operation that has left it."""
    found: dict[object, Operation | None] = {}

    def step(operation: Operation, before: Any) -> object:
        state, writer = before or (None, None)
        if operation.called == wrong.called:
            found.setdefault(state, writer)
        after = apply(operation, state)
        if after is IMPOSSIBLE:
            return IMPOSSIBLE
        if after == state:
            return after, writer
        return after, operation

    can_be_ordered(operations, step)
    if not found:
        return ""
    states = [
        f"{state!r:.200}, left by: {writer}" if writer else "of the start"
        for state, writer in found.items()
    ]
    alternatives = "\nor from the state ".join(states[:3])
    return f"\nThe right answer comes from the state {alternatives}"


def _step_of(operation: Operation, scene: Scene) -> int:
    """Return the number of an operation's step. Earlier steps may have the same words."""
    for number, span in scene.steps.spans(scene.tried).items():
        if span.began >= operation.called and scene.tried[number - 1] == str(operation):
            return number
    return NO_STEP


class ClusterClient:
    """A client of a gRPC `Cluster`. Faults of the network do not hit it, and threads may share it.

    Each operation is one step of the report, with its last answer and its number of tries.

    Args:
        accepts: tells whether a reply has a result, as in `lambda reply: reply.success`. By default
            every reply has. After any other reply, the outcome is unknown.
        timeout: the seconds after which `call` begins no further try.
    """

    def __init__(
        self,
        scene: Scene,
        cluster: Cluster,
        accepts: Callable[[Any], object] = lambda reply: True,
        lane: str = "client",
        timeout: float = 10.0,
    ) -> None:
        self._scene = scene
        self._cluster = cluster
        self._accepts = accepts
        self._lane = lane
        self._timeout = timeout

    def call(self, name: str, ids: Sequence[int] = (), /, **fields: object) -> Any:
        """Send the same request to the nodes `ids` in turn; return the first accepted reply.

        `call("Add", n=2)` tries all nodes that are alive. It fails the check after the timeout.
        """
        ids = ids or self._cluster.alive
        if not ids:
            raise ValueError(f"no program of the cluster is left to answer {name}")
        operation = self._perform(name, ids, fields, self._scene.allow(self._timeout))
        if operation.reply is None:
            raise self._failure(operation, ids)
        return operation.reply

    def attempt(self, name: str, number: int, /, **fields: object) -> Any:
        """Try once at the node with this id, for up to 3 s; return the accepted reply, or None."""
        return self._perform(name, [number], fields, 0).reply

    def require_order(
        self, apply: Callable[[Any, Any], object], expected: str, harm: str = ""
    ) -> None:
        """Raise Unsafe unless the operations of all clients of this cluster are linearizable.

        `apply` is as in `can_be_ordered`. An operation has `name`, `request`, `reply`, and the
        client's lane as `sender`. If its `reply` is None, `apply` must allow any result.
        """
        if wrong := conflicting(self._cluster.operations, apply):
            seen = unexplained(wrong)
            seen += _describe_possible_states(self._cluster.operations, wrong[-1], apply)
            steps = self._scene.tried
            calls = [operation.last_try for operation in wrong if operation.last_try]
            last = wrong[-1]
            unsafe = Unsafe(expected, seen, last.receiver, evidence=calls, steps=steps, harm=harm)
            unsafe.notes.wrong_step = _step_of(last, self._scene)
            raise unsafe

    def _perform(
        self, name: str, ids: Sequence[int], fields: dict[str, object], timeout: float
    ) -> Operation:
        method = method_named(self._scene.services, name)
        request = request_of(method, (), fields)
        operation = Operation(name, request, sender=self._lane)
        operation.receiver = self._cluster.lanes[ids[0]]
        self._cluster.operations.append(operation)
        reword = self._scene.steps.begin(str(operation))
        for number in itertools.cycle(ids):
            self._try(operation, number)
            reword(str(operation))
            if operation.reply is not None:
                break
            if self._is_broken(number):
                raise self._failure(operation, [number])
            if time.perf_counter() >= operation.called + timeout:
                break
            time.sleep(_PAUSE)
        return operation

    def _try(self, operation: Operation, number: int) -> None:
        operation.receiver = self._cluster.lanes[number]
        operation.tries += 1
        # A connection from before a restart could still be backing off, so each try has its own.
        address = f"{HOST}:{self._cluster.ports[number]}"
        caller = Caller(address, self._scene, operation.receiver, self._lane)
        try:
            method = method_named(self._scene.services, operation.name)
            reply = caller.send(method, operation.request, _TRY_TIME)
        except grpc.RpcError as error:
            operation.answer = status_of(error)
            return
        finally:
            caller.close()
        operation.answer = show(reply) or "an empty reply"
        if self._accepts(reply):
            operation.returned = time.perf_counter()
            operation.reply = reply
            calls = reversed(self._scene.history.of(Call))
            operation.last_try = next(call for call in calls if call.reply is reply)

    def _is_broken(self, number: int) -> bool:
        program = self._cluster[number]
        return program.crashed or (self._scene.exceptions_are_final and program.has_own_error)

    def _failure(self, operation: Operation, ids: Sequence[int]) -> Failed:
        expected = f"{operation.name} gets a result within {self._timeout:g} s"
        seen = f"the call at {operation.receiver} ends with {operation.answer}"
        return failure(expected, seen, *(self._cluster[number] for number in ids))
