"""The connections between nodes: which calls share one, and when it is replaced."""

import time
from collections.abc import Callable

from chord_client.batches import Stream
from core import messages
from core.write_batch import fits_in_batch

from . import codec
from .codec import services
from .rpc import CHANNEL_OPTIONS, grpc, target

# A value may be larger than the 4 MB that gRPC takes by itself.
ANY_LENGTH = ("grpc.max_receive_message_length", -1)
BULK_SIZE = 16_000  # characters, of up to 4 bytes each
# On a slow link a large message keeps TCP's window shut, and a ping waits behind it. Keep-alive
# must not end that connection. A dead one is found by the timeout of a call, see ANSWER_TIMEOUT.
# These options go before those of rpc.py, because the first of two values counts.
BULK_OPTIONS = [("grpc.keepalive_timeout_ms", 120_000), ("grpc.http2.ping_timeout_ms", 900_000)]
# gRPC closes the connection of a channel that is idle, as one to a node that is gone must be, and
# makes another for the next call. The channel itself, a small object, goes a little later.
CONNECTION_IDLE_TIMEOUT = 10.0  # s
CHANNEL_IDLE_TIMEOUT = 300.0  # s
# A connection without an answer for this long, on which a call has just timed out, may have died.
# Keep-alive would find out after 4 s, when the registry has dropped the node; so a channel
# with a new connection takes its place.
ANSWER_TIMEOUT = 0.9  # s, less than messages.CALL_TIMEOUT
# How a busy node refuses a call. The text matters: a message that is too large gets the same code.
BUSY = grpc.StatusCode.RESOURCE_EXHAUSTED, "too many operations at a time"


def is_bulk(request: object) -> bool:
    """Tell whether a request, or its reply, may be large.

    A connection carries its bytes in order, so a prompt call must not share one with such a call.
    """
    match request:
        case messages.Operation(kind=messages.Kind.GET):
            return True
        case messages.Operation() | messages.Copies(records=[_]):
            return is_one_large_value(request)
        case messages.Copies(records=[_, *_] as records):
            # A batch of writes is a prompt call. Anything larger is a piece of a transfer.
            return not fits_in_batch(records)
    return isinstance(request, messages.Copies | messages.DigestRequest | messages.FetchRequest)


def is_one_large_value(request: object) -> bool:
    """Tell whether a request is large, and cannot be cut into pieces for a slow link."""
    match request:
        case messages.Operation(key=key, text=text):
            return len(key) + len(text) > BULK_SIZE
        case messages.Copies(records=[record]):
            return len(record.key) + len(record.text or "") > BULK_SIZE
    return False


class Channel:
    """A channel to a node or the registry, with a connection of its own.

    With `resolved`, a target of names.py, it leads to these IP addresses and looks no name up.
    """

    def __init__(self, address: str, bulk: bool, *more: tuple, resolved: str = ""):
        idle = "grpc.client_idle_timeout_ms", int(CONNECTION_IDLE_TIMEOUT * 1000)
        options = [*more, *(BULK_OPTIONS if bulk else ()), *CHANNEL_OPTIONS, ANY_LENGTH, idle]
        if resolved:
            options.append(("grpc.default_authority", address))  # A proxy may route by the name.
        channel = grpc.aio.insecure_channel(resolved or target(address), options=options)
        self.close = channel.close
        self.registry = services.RegistryServiceStub(channel)
        self.node = services.NodeServiceStub(channel)
        self.stream = Stream(channel, codec.protobuf.DESCRIPTOR)  # for small calls that overlap
        self.key = address, bulk
        self.calls = 0  # in flight
        self.has_answered = False
        self.used = self.heard = time.monotonic()


class Channels:
    """Channels to all others: one to each for prompt calls, one for bulk.

    Args:
        retire: gets each channel that is forgotten here, since none closes by itself.
    """

    def __init__(self, retire: Callable[[Channel], None]):
        self._retire = retire
        self._current: dict[tuple[str, bool], Channel] = {}

    def to(self, address: str, bulk: bool = False, resolved: str = "") -> Channel:
        """Return the channel to take now; `resolved` is for a new one."""
        now, current = time.monotonic(), self._current
        if (address, bulk) not in current:
            for key in [k for k in current if now - current[k].used > CHANNEL_IDLE_TIMEOUT]:
                self._retire(current.pop(key))
            current[address, bulk] = Channel(address, bulk, resolved=resolved)
        current[address, bulk].used = now
        return current[address, bulk]

    def in_use(self, address: str, bulk: bool) -> Channel | None:
        """Do as `to`, but open none. An idle one is forgotten, as its host may have moved since."""
        channel = self._current.get((address, bulk))
        if not channel:
            return None
        idle_time = time.monotonic() - max(channel.used, channel.heard)
        if not channel.calls and idle_time > CONNECTION_IDLE_TIMEOUT:
            self.forget(channel)
            return None
        return self.to(address, bulk)

    def reopen(self, address: str, *options: tuple) -> Channel:
        """Replace the channel for prompt calls by one with further options, and return it."""
        channel = Channel(address, False, *options)
        if channel.key in self._current:
            self._retire(self._current[channel.key])
        self._current[channel.key] = channel
        return channel

    def forget(self, channel: Channel) -> None:
        """Take another channel for the next call: this one would repeat an old refusal."""
        if self._current.get(channel.key) is channel:
            self._retire(self._current.pop(channel.key))

    def forget_all_to(self, address: str) -> None:
        """Take other channels for the next calls to an address."""
        for bulk in (False, True):
            if channel := self._current.get((address, bulk)):
                self.forget(channel)

    def replace_silent(self, channel: Channel) -> None:
        """Take another channel for the next call, if this one has brought nothing for a while."""
        if time.monotonic() - channel.heard > ANSWER_TIMEOUT:
            self.forget(channel)
