"""Lab 6b: the rules of the task that its walk judges, and the harm of breaking some."""

from labtools.author import Rule

LOSS = "a write that counts as committed and can still be lost"
DIVERGENCE = "servers whose logs or stores can disagree"
CRASH = "a crash that takes confirmed entries with it"

SENDS = Rule("The leader appends a write, sends it to its peers, and commits it.")
TRUE_AFTER_COMMIT = Rule(
    "SetVal returns True when its entry is committed, and not before.", needs=SENDS
)
OWN_REQUEST = Rule("A reply confirms only the entries of its request.", needs=SENDS)
NEEDS_MAJORITY = Rule("Nothing is committed or applied before a majority has it.", needs=SENDS)
BARE_MAJORITY = Rule("An entry that a majority has is committed, whatever the others do.")
OWN_TERM = Rule(
    "A leader counts only copies of an entry of its term, confirmed in that term.", needs=SENDS
)
ENTRIES_WAIT = Rule("An entry without a majority stays in the log, and is committed later.")
TAKES = Rule("A follower takes entries that fit.")
APPLIES = Rule("A server applies committed entries in order.")
CONFIRMED_ONLY = Rule(
    "A follower commits no entry that its leader has not confirmed.", needs=APPLIES
)
READS = Rule("GetVal returns False for a key without a value, and adds no entry.", needs=APPLIES)
NO_GAP = Rule(
    "A request after the end of the log gets False, and still resets the timer.", needs=TAKES
)
PREVIOUS_TERM = Rule(
    "AppendEntries returns False if the previous entry has another term.", needs=TAKES
)
REPAIRS = Rule("After a refusal the leader goes back, until the logs agree.")
KEEPS = Rule("A follower keeps the entries that it has, and appends none twice.")
CONFLICTS = Rule("A conflicting entry is deleted with all after it, and its SetVal gets no True.")
UP_TO_DATE = Rule("A vote goes only to a log that is at least as up to date.")
ONLY_THE_LEADER = Rule("Another server returns True for SetVal only if the leader has.")

ALL = frozenset(rule for rule in list(globals().values()) if isinstance(rule, Rule))
