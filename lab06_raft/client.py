"""The client of a Raft cluster: an interactive shell that asks one server at a time.

    python3 client.py
    > connect 127.0.0.1 50000
    > getleader
    0 127.0.0.1:50000

Its commands are the assignment's, and `setval`, `getval`, `cas`, `delete`, `list` and `status`.
"""

import argparse
import secrets
import time
from concurrent.futures import Future

import cli
import network.rpc  # noqa: F401  (it must come before anything that imports gRPC)
from cli import pipeline, shell
from network import contact, proto_stubs, rpc
from network.rpc import grpc
from raft_client import AsyncClient, OutcomeUnknown
from raft_client.leader import is_put_off
from raft_client.status import ServerStatus

with proto_stubs.up_to_date("raft.proto"):
    import raft_pb2 as messages
    import raft_pb2_grpc as services

ANSWER_TIMEOUT = 2.0  # s for a server to answer
GETVAL_TIMEOUT = 3.0  # s; a distant leader has to ask a majority first
SETVAL_TIMEOUT = 4.0  # s; a server gives up on a majority after 2.4
_LIST_TIMEOUT = 7.0  # s, also for status: a distant leader has to be found and connected to
_PIPELINE_TIMEOUT = 10.0  # s; many such clients at once may overload a cluster
_MAX_BEGUN = 10_000  # keys that --pipeline remembers
_NOT_CONNECTED = "Not connected: connect ADDRESS PORT comes first"
_UNKNOWN = "the command may or may not take effect"
# Of a server that is there: the request makes no sense, is too large, or needs an upgrade.
REFUSALS = (
    grpc.StatusCode.INVALID_ARGUMENT,
    grpc.StatusCode.RESOURCE_EXHAUSTED,
    grpc.StatusCode.FAILED_PRECONDITION,
)


class Client(pipeline.Shell):
    """Each `do_` method is a command; what it prints is the assignment's."""

    commands = {
        "connect ADDRESS PORT": "connect 127.0.0.1 50000",
        "getleader": "getleader",
        "suspend SECONDS": "suspend 2",
        "setval KEY VALUE": "setval city Kazan",
        "getval KEY": "getval city",
        "cas KEY EXPECTED VALUE": "cas city Kazan Perm",
        "delete KEY": "delete city",
        "list [PREFIX]": "list ci",
        "status": "status",
    }
    pipelined = "setval", "getval"
    goodbye = "The client ends"

    def __init__(self, pipeline: bool = False):
        super().__init__(pipeline)
        self.target: str | None = None
        self._channels: dict[str, grpc.Channel] = {}  # by address, until the next connect
        self._cluster: AsyncClient | None = None  # for --pipeline, list and status
        self._begun: dict[str, str] = {}  # key -> its command, which may still be in flight
        # The session: a command that is sent twice is done once.
        self.client_id = secrets.randbits(62) + 1
        self.sequence = 0

    def do_connect(self, line: str) -> None:
        words = line.split()
        try:
            if len(words) == 2:
                self.target = cli.join_address(cli.parse_host(words[0]), cli.parse_port(words[1]))
            else:
                self.target = cli.join_address(*cli.parse_address(line.strip()))
        except argparse.ArgumentTypeError:
            self.fail("usage: connect ADDRESS PORT")
        else:
            self.close()

    def close(self) -> None:
        """Close the connections; the next command opens what it needs."""
        while self._channels:
            self._channels.popitem()[1].close()
        if self._cluster:
            self._cluster._runner.close()
        self._cluster = None

    def do_getleader(self, line: str) -> None:
        if reply := self.call("GetLeader", messages.GetLeaderRequest()):
            known = f"{reply.leader_id} {reply.address}"
            if reply.address:
                self.show(cli.printable(known))
            else:
                self.fail("No leader is known")

    def do_suspend(self, line: str) -> None:
        words = line.split()
        if len(words) == 1 and words[0].isascii() and words[0].isdigit() and len(words[0]) < 10:
            self.call("Suspend", messages.SuspendRequest(period=int(words[0])))
        else:
            self.fail("usage: suspend SECONDS")

    def do_setval(self, line: str) -> None:
        words = line.split()
        if len(words) != 2:
            self.fail("usage: setval KEY VALUE, one word each")
        elif self.pipeline and self.target:
            self._begin("set", *words)
        else:
            self._write("SetVal", key=words[0], value=words[1])

    def do_getval(self, line: str) -> None:
        words = line.split()
        if len(words) != 1:
            self.fail("usage: getval KEY")
        elif self.pipeline and self.target:
            self._begin("get", *words)
        elif reply := self.call("GetVal", messages.GetValRequest(key=words[0]), GETVAL_TIMEOUT):
            self.show(cli.printable(reply.value) if reply.success else "None")
            if reply.wait:
                self._warn(f"the value may be stale: {reply.wait}")
            elif reply.asked_as_leader and not reply.confirmed:
                self._warn(
                    f"the value may be stale: no majority has confirmed that {self.target}"
                    " still leads; ask again, or ask another server"
                )

    def _warn(self, line: str) -> None:
        """Say on stderr what is wrong with an answer that is printed all the same."""
        self.failed = True
        cli.complain(cli.printable(line))

    def do_cas(self, line: str) -> None:
        words = line.split()
        if len(words) != 3:
            self.fail("usage: cas KEY EXPECTED VALUE, one word each; None means absent")
            return
        expected, value = (None if word == "None" else word for word in words[1:])
        self._write("CompareAndSet", key=words[0], expected=expected, value=value)

    def do_delete(self, line: str) -> None:
        if len(words := line.split()) == 1:
            self._write("Delete", key=words[0])
        else:
            self.fail("usage: delete KEY")

    def _write(self, method: str, **fields: str | None) -> None:
        """Send a command to the connected server, and print its answer."""
        self.sequence += 1
        kind = getattr(messages, f"{method}Request")
        request = kind(client_id=self.client_id, sequence=self.sequence, **fields)
        if not (reply := self.call(method, request, SETVAL_TIMEOUT)):
            return
        if method != "SetVal" and not reply.success:
            self.fail(f"No majority has answered: {_UNKNOWN}")
        elif reply.success if method == "SetVal" else reply.swapped:
            self.show("True")
        else:
            self.fail("False")

    def do_list(self, line: str) -> None:
        if len(words := line.split()) > 1:
            self.fail("usage: list [PREFIX]")
        elif self.target is None:
            self.fail(_NOT_CONNECTED)
        else:
            try:
                values = self._list(*words)
            except (ConnectionError, ValueError) as error:
                self.fail(cli.printable(f"Cannot list: {error}"))
                return
            for key, value in values.items():
                self.show(cli.printable(f"{key} {value}"))

    def _list(self, prefix: str = "") -> dict[str, str]:
        """Return the cluster's values, or the connected server's if no leader confirms them."""
        try:
            return self._submit("list", prefix).result()
        except ConnectionError as error:
            own_values = self._submit("list_at", self.target, prefix)
            if own_values.exception():
                raise
            self._warn(f"these are the values of {self.target} alone, and may be stale: {error}")
            return own_values.result()

    def do_status(self, line: str) -> None:
        if line or self.target is None:
            return self.fail("usage: status" if line else _NOT_CONNECTED)
        try:
            servers = self._submit("_status_now").result()
        except (ConnectionError, ValueError) as error:
            return self.fail(self._why_failed(error))
        for server in servers:
            (self.show if server.is_caught_up else self.fail)(cli.printable(_describe(server)))

    def _submit(self, command: str, *arguments: str) -> Future:
        """Begin an operation of the library, which finds the leader."""
        if not self._cluster:
            timeout = _PIPELINE_TIMEOUT if self.pipeline else _LIST_TIMEOUT
            self._cluster = AsyncClient(self.target, timeout=timeout)
        return self._cluster._runner.submit(getattr(self._cluster, command), *arguments)

    def _begin(self, command: str, key: str, *value: str) -> None:
        """Give a command to the library, which commits the writes in their order at the leader."""
        if self._begun.get(key, command) != command or len(self._begun) > _MAX_BEGUN:
            self.drain()  # a read must see the writes before it, and none after it
            self._begun.clear()
        self._begun[key] = command
        try:
            work = self._submit(command, key, *value)
        except ValueError:  # port 0
            return self.fail(f"The server {self.target} is unavailable")
        self.then(work, lambda work: self._tell(work, "True" if value else "None"))

    def _tell(self, work: Future, without_value: str) -> None:
        try:
            value = work.result()
        except OutcomeUnknown:
            self.fail("False")
        except ConnectionError as error:
            self.fail(self._why_failed(error))
        except ValueError as error:
            self.fail(str(error))
        else:
            self.show(without_value if value is None else cli.printable(value))

    def _why_failed(self, error: Exception) -> str:
        """Return the line for an error of the library, whose cause is the last call that failed."""
        cause = error.__cause__
        if not isinstance(cause, grpc.RpcError) or is_put_off(cause):
            return cli.printable(str(error))
        if cause.code() is grpc.StatusCode.UNIMPLEMENTED:
            return rpc.lacks_call(self.target, "raft.proto")
        return f"The server {self.target} is unavailable"

    def call(self, method: str, request, timeout: float = ANSWER_TIMEOUT):
        """Return the reply, or None after a line that says why there is none.

        A call whose connection broke is made once more; the session keeps it from counting twice.
        """
        if self.target is None:
            self.fail(_NOT_CONNECTED)
            return None
        deadline, errors = time.monotonic() + timeout, []
        for _ in range(2):
            try:
                return self.attempt(method, request, deadline)
            except grpc.RpcError as error:
                errors.append(error)
                if error.code() is not grpc.StatusCode.UNAVAILABLE or is_put_off(error):
                    break
        is_swap, code = method in ("CompareAndSet", "Delete"), errors[-1].code()
        if is_swap and any(map(_may_have_run, errors)):
            self.fail(f"The server {self.target} has not answered: {_UNKNOWN}")
        elif code is grpc.StatusCode.UNIMPLEMENTED:
            self.fail(rpc.lacks_call(self.target, "raft.proto"))
        elif code in REFUSALS:
            self.fail(cli.printable(errors[-1].details()))
        elif is_put_off(errors[-1]):
            self.fail("False" if method == "SetVal" else f"The server {self.target} is unavailable")
            cli.complain(cli.printable(errors[-1].details()))
        else:
            self.fail(f"The server {self.target} is unavailable")
        return None

    def attempt(self, method: str, request, deadline: float):
        """Make a call. After a failure the channel goes: it may wait before it connects again."""
        if self.target not in self._channels:
            self._channels[self.target] = rpc.open_channel(self.target)
        call = getattr(services.RaftStub(self._channels[self.target]), method)
        try:
            return contact.insist(call, request, deadline - time.monotonic())
        except grpc.RpcError:
            self._channels.pop(self.target).close()
            raise


def _may_have_run(error: grpc.RpcError) -> bool:
    """Tell whether a server may have carried out a failed call; only gRPC's text shows that."""
    was_not_sent = any(it in (error.details() or "") for it in ("failed to connect", "resol"))
    is_refused = is_put_off(error) or error.code() in (*REFUSALS, grpc.StatusCode.UNIMPLEMENTED)
    return not (was_not_sent or is_refused)


def _describe(server: ServerStatus) -> str:
    name = f"{server.id} {server.address}"
    if server.role == "foreign":
        return f"{name} seems to belong to another cluster: check each config.conf, and any tunnel"
    if not server.answers:
        return f"{name} does not answer"
    progress = "follows no leader" if server.behind is None else f"{server.behind} behind"
    role = "caretaker" if server.is_caretaker else server.role
    return f"{name} {role}, term {server.term}, {progress}"


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    parser = cli.parser("Ask the servers of a Raft cluster; `help` lists the commands.", "")
    shell.add_commands(parser)
    pipeline.add_option(parser, "setval and getval go to the leader, and writes commit in order")
    return parser.parse_args(argv)


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    cli.show("The client starts")
    return Client(args.pipeline).run(args.commands)


if __name__ == "__main__":
    cli.run(main)
