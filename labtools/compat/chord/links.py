"""The relays of a ring, for programs that the caller starts itself."""

from labtools.author import Call, Cluster, GrpcRelay, Scene


class Links:
    """The relays of one ring. Each starts when its port is first handed out."""

    def __init__(self, scene: Scene, cluster: Cluster | None = None) -> None:
        self._cluster = cluster or Cluster(scene, "node", 0, swaps_ports=True)

    def add(self, lane: str, port: int) -> None:
        """Make a program known before it starts."""
        self._cluster._add(lane, port)

    def relay(self, lane: str, target: int) -> GrpcRelay:
        """Return the relay through which a lane reaches the program on this port."""
        relay: GrpcRelay = self._cluster.relay(lane, self._cluster.ports.index(target))
        return relay

    def port_for(self, lane: str, number: int) -> int:
        """Return the port by which a lane knows a program; any other number stays as it is."""
        return self._cluster._port_for(lane, number)

    def is_between_nodes(self, call: Call) -> bool:
        """Tell whether a node has made this call to another."""
        return {call.sender, call.receiver} <= set(self._cluster.lanes) - {"registry"}
