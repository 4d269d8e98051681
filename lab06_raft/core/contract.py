# Shared, so that each lab runs alone: edit lab06_raft/core/contract.py, then run `make copies`.
"""What the servers and their clients agree on, beside raft.proto."""

MAX_COMMAND = 1_000_000  # bytes of key and value; gRPC refuses messages of 4 MB
MAX_RESULTS = 500  # commands in one request; a session keeps the results of as many
PAGE_SIZE = 32_000  # bytes after which a page of a listing ends

NEEDS_UPGRADE = "this command needs an upgrade of all servers"
UNKNOWN_COMMAND = f"{NEEDS_UPGRADE}: this one is older, or has another .proto"
NOT_ANSWERED = ", or has not answered yet"  # By these words, clients know to retry a refusal.
# So begins the reason of an UNAVAILABLE from a server that runs. The command has had no effect.
HAS_TO_WAIT = "try again later"
