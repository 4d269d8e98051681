"""One TCP address that leads to several servers."""

import itertools

from tests.support.relays import HOST, TcpRelay


class Balancer(TcpRelay):
    """Carries new connections to these ports in turn; old connections stay where they are.

    With one port it stands for a host name, whose IP address may change.
    """

    def __init__(self, *ports: int):
        self._turns = itertools.cycle(ports)
        super().__init__(server_port=0)
        self.address = f"{HOST}:{self.port}"

    def divert(self, port: int) -> None:
        """Carry the next connection to another port."""
        self._turns = itertools.chain([port], self._turns)

    def _next_server(self) -> tuple[str, int]:
        return HOST, next(self._turns)
