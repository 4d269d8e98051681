"""A student's Raft lab in the simulated world: its servers, their calls, and clients."""
