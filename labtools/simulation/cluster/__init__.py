"""A student's Raft lab in that world: its servers, their calls, and clients."""
