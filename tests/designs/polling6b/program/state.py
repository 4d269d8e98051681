"""Everything that the threads of one server share. Whoever reads or writes it holds `lock`."""

import threading

FOLLOWER = "follower"
CANDIDATE = "candidate"
LEADER = "leader"

lock = threading.Lock()

# The cluster. These are set once, before any thread starts.
my_id = None
addresses = {}  # server id -> "host:port", this server included
stubs = {}  # peer id -> its stub

# The election.
role = FOLLOWER
term = 0
voted_for = None
leader_id = None
voters = set()

# Lengths of time and moments on the monotonic clock, in seconds.
election_timeout = 0.0
election_deadline = 0.0
suspended_until = 0.0

# The log and the store. Entry i is log[i - 1].
log = []
commit_index = 0
store = {}

# What a leader keeps for each peer.
next_index = {}
match_index = {}
step_back = {}  # how far the next refusal lowers the next index
send_at = {}  # when the next AppendEntries is due

# The calls to peers whose outcome nobody has looked at yet.
open_calls = []
