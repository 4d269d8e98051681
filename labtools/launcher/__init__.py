"""Start programs for a user: `labs run`, `labs ring`, `labs cluster` and `labs watch`."""
