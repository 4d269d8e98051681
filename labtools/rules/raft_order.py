"""Judge the writes and the confirmed reads of lab 6c's clients: are they linearizable?"""

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

from labtools.common.words import cut
from labtools.records.batch import CLIENT, Batch
from labtools.records.calls import Call
from labtools.records.linearizability import conflicting
from labtools.records.messages import show
from labtools.records.operations import Operation
from labtools.rules.coverage import Coverage
from labtools.rules.raft_sessions import Sessions, lacks_sequence
from labtools.rules.specs import lab6c as spec
from labtools.rules.task import WRITES
from labtools.rules.violations import Requirement, Violation, Violations

_READ = "GetVal"
_OF_THE_TASK = *WRITES, _READ, "GetLeader", "Suspend"
# The page waits for the search, which each write without a result can make twice as long.
_MAX_OPERATIONS = 200  # operations on one key
_MAX_PENDING = 4  # of those, that have no result


class Order:
    """The operations on each key. All tries of a write are one operation."""

    def __init__(self, sessions: Sessions, coverage: Coverage) -> None:
        self._coverage = coverage
        self._sessions = sessions
        self._operations: dict[str, list[Operation]] = defaultdict(list)
        self._in_flight: dict[Call, Operation] = {}
        self._dropped: dict[str, str] = {}  # why a key is no longer judged
        self._unknown_rpc = ""  # an RPC that the task lacks, which may have written any key

    def notes(self) -> Iterator[str]:
        if self._unknown_rpc:
            yield f"A client has called {self._unknown_rpc}, so the order is no longer judged."
        if self._dropped:
            key, why = list(self._dropped.items())[-1]
            yield f"The order of the operations on {cut(key, 20)} is no longer judged: {why}."

    def read(self, batch: Batch) -> Violations:
        for call in batch.begun:
            if call.sender != CLIENT:
                continue
            if call.method.name not in _OF_THE_TASK:
                self._unknown_rpc = call.method.name
            elif call.method.name in WRITES and self._is_judged(call):
                self._begin(call)
        answered_keys = set()
        for call in batch.ended:
            if key := self._end(call):
                answered_keys.add(key)
        for key in answered_keys:
            yield from self._judge(key)

    def _is_judged(self, call: Call) -> bool:
        key = getattr(call.request, "key", "")
        return bool(key) and key not in self._dropped and not self._unknown_rpc

    def _begin(self, write: Any) -> None:
        if lacks_sequence(write):
            self._drop(write.request.key, "a write with a client id needs a sequence of 1 or more")
        elif not self._sessions.is_no_op(write):
            self._in_flight[write] = self._operation_of(write)

    def _operation_of(self, call: Any) -> Operation:
        operations = self._operations[call.request.key]
        if getattr(call.request, "client_id", 0):
            for earlier in operations:
                if earlier.reply is None and earlier.request == call.request:
                    return earlier
        operation = Operation(call.method.name, call.request, called=call.began)
        operations.append(operation)
        return operation

    def _end(self, call: Any) -> str:
        """Take a call that has ended; return its key if it has a result to judge."""
        operation = self._in_flight.pop(call, None)
        if call.sender != CLIENT or not call.answered or not self._is_judged(call):
            return ""
        if not spec.has_result(call.reply) or self._sessions.may_be_no_op(call):
            return ""
        if not operation or operation.reply is not None:
            operation = self._operation_of(call)
        operation.reply = call.reply
        operation.returned = call.answered
        operation.sender = call.sender
        operation.receiver = call.receiver
        operation.answer = show(call.reply)
        operation.last_try = call
        return str(call.request.key)

    def _judge(self, key: str) -> Violations:
        operations = self._operations[key]
        if len(operations) > _MAX_OPERATIONS:
            self._drop(key, f"there are more than {_MAX_OPERATIONS}")
        elif sum(operation.reply is None for operation in operations) > _MAX_PENDING:
            self._drop(key, "too many have no result")
        else:
            yield from self._judge_order(key, operations)

    def _judge_order(self, key: str, operations: list[Operation]) -> Violations:
        self._coverage.note(Requirement.LINEARIZABLE)
        if conflict := conflicting(operations, spec.apply):
            self._drop(key, "it is broken")
            wrong, right = spec.first_wrong(operations) or (conflict[-1], "another")
            yield Violation(
                Requirement.LINEARIZABLE,
                server=wrong.receiver,
                call=wrong.last_try,
                expected="writes and confirmed reads answer as one dictionary would",
                seen=f"{wrong}, but must be {right}",
                evidence=[operation.last_try for operation in conflict],
            )

    def _drop(self, key: str, why: str) -> None:
        self._dropped[key] = why
        self._operations.pop(key, None)
