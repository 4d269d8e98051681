# Shared, so that each lab runs alone: edit lab06_raft/core/contract.py, then run `make copies`.
"""What the servers and their clients agree on, beside raft.proto."""

MAX_COMMAND = 1_000_000  # bytes of key and value; gRPC refuses messages of 4 MB
MAX_RESULTS = 500  # commands in one request; a session keeps the results of as many
PAGE_SIZE = 32_000  # bytes after which a page of a listing ends

NEEDS_UPGRADE = "this command needs an upgrade of all servers"
UNKNOWN_COMMAND = f"{NEEDS_UPGRADE}: this one is older, or has another .proto"
# In the trailing metadata of a failed call: a running server has put the command off. It has had no
# effect, and a retry may succeed.
PUT_OFF = "raft-put-off", "1"
