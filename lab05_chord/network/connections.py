"""The connections between nodes: which calls share one, and when it is replaced."""

import time
from collections.abc import Callable

from chord_client.batches import Stream
from core import messages
from core.write_batch import fits_in_batch

from . import codec
from .codec import services
from .resolver import Resolver
from .rpc import CHANNEL_OPTIONS, grpc

# A value may be larger than the 4 MB that gRPC takes by itself.
ANY_LENGTH = ("grpc.max_receive_message_length", -1)
BULK_SIZE = 16_000  # characters, of up to 4 bytes each
# On a slow link a large message keeps TCP's window shut, and a ping waits behind it. Keep-alive
# must not end that connection. A dead one is found by the timeout of a call, see ANSWER_TIMEOUT.
# These options go before those of rpc.py, because the first of two values counts.
BULK_OPTIONS = [("grpc.keepalive_timeout_ms", 120_000), ("grpc.http2.ping_timeout_ms", 900_000)]
# gRPC closes the connection of a channel that is idle, as one to a node that is gone must be, and
# makes another for the next call. The link with its channels, a small object, goes later.
CONNECTION_IDLE_TIMEOUT = 10.0  # s
LINK_IDLE_TIMEOUT = 300.0  # s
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
    """A channel with a connection of its own. It keeps the IP addresses that are known now."""

    def __init__(self, link: "Link", bulk: bool, *more: tuple) -> None:
        self.target = link.resolver.target
        self.ips = link.resolver.ips
        idle = "grpc.client_idle_timeout_ms", int(CONNECTION_IDLE_TIMEOUT * 1000)
        authority = "grpc.default_authority", link.address  # A proxy may route calls by the name.
        options = [*more, *(BULK_OPTIONS if bulk else ()), *CHANNEL_OPTIONS, ANY_LENGTH]
        channel = grpc.aio.insecure_channel(self.target, options=[*options, idle, authority])
        self.close = channel.close
        self.registry = services.RegistryServiceStub(channel)
        self.node = services.NodeServiceStub(channel)
        self.stream = Stream(channel, codec.protobuf.DESCRIPTOR)  # for small calls
        self.is_bulk = bulk
        self.calls = 0  # in flight
        self.heard = time.monotonic()


class Link:
    """The way to a node or the registry: one channel for prompt calls, and one for bulk.

    If the peer is not found at the known IP addresses, its name is looked up again, and other
    addresses get new channels.

    Args:
        retire: gets each channel that is given up here, since none closes by itself.
    """

    def __init__(self, address: str, retire: Callable[[Channel], None]) -> None:
        self.address = address
        self.resolver = Resolver(address)
        self.has_answered = False  # since the IP addresses were last forgotten
        self.used = time.monotonic()
        self._retire = retire
        self._channels: dict[bool, Channel] = {}  # by Channel.is_bulk

    async def resolve(self, timeout: float) -> float:
        """Wait for a look-up if no IP address is known; return what is left of the timeout.

        Nothing is left if the look-up outlasts it. If the look-up fails, `resolver` has no target.
        """
        if self.resolver.target:
            return timeout
        deadline = time.monotonic() + timeout
        self.resolver.refresh()
        has_ended = await self.resolver.wait(timeout)
        return max(0.0, deadline - time.monotonic()) if has_ended else 0.0

    def channel(self, bulk: bool) -> Channel:
        """Return the channel to take now; the IP addresses must be known."""
        channel = self._channels.get(bulk)
        if channel and channel.target == self.resolver.target:
            return channel
        return self.reopen(bulk)

    def reopen(self, bulk: bool, *options: tuple) -> Channel:
        """Replace a channel by a new one, which may have further options, and return that."""
        if bulk in self._channels:
            self._retire(self._channels[bulk])
        self._channels[bulk] = Channel(self, bulk, *options)
        return self._channels[bulk]

    def give_up(self, channel: Channel) -> None:
        """Take another channel for the next call, and check whether the name has moved."""
        if self._channels.get(channel.is_bulk) is channel:
            self._retire(self._channels.pop(channel.is_bulk))
            self.resolver.refresh()

    def give_up_if_silent(self, channel: Channel) -> None:
        if time.monotonic() - channel.heard > ANSWER_TIMEOUT:
            self.give_up(channel)

    def start_over(self) -> None:
        """Give up the channels and the IP addresses, so that calls wait for a new look-up."""
        self.close()
        self.has_answered = False
        self.resolver.forget()
        self.resolver.refresh_now()

    def close(self) -> None:
        for channel in self._channels.values():
            self._retire(channel)
        self._channels.clear()


class Links:
    """The links to all addresses that have been called lately; `retire` is for each Link."""

    def __init__(self, retire: Callable[[Channel], None]) -> None:
        self._retire = retire
        self._by_address: dict[str, Link] = {}

    def to(self, address: str) -> Link:
        if address not in self._by_address:
            self._drop_idle()
            self._by_address[address] = Link(address, self._retire)
        link = self._by_address[address]
        link.used = time.monotonic()
        return link

    def _drop_idle(self) -> None:
        """Keep the memory bounded while nodes come and go."""
        for link in list(self._by_address.values()):
            if time.monotonic() - link.used > LINK_IDLE_TIMEOUT:
                link.close()
                del self._by_address[link.address]
