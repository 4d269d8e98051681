"""Lab 6b: the rules of the task that its model judges, and the harm of breaking some."""

from labtools.author import Rule

LOSS = "a write that counts as committed and can still be lost"
DIVERGENCE = "servers whose logs or stores can disagree"
CRASH = "a crash that takes confirmed entries with it"

SENDS = Rule("The leader appends a write, sends it to its peers, and commits it.", vital=True)
TRUE_AFTER_COMMIT = Rule("SetVal returns True when its entry is committed, and not before.")
OWN_REQUEST = Rule("A reply confirms only the entries of its request.")
NEEDS_MAJORITY = Rule("Nothing is committed or applied before a majority has it.")
BARE_MAJORITY = Rule("An entry that a majority has is committed, whether the others run or not.")
OWN_TERM = Rule("A leader counts only copies of an entry of its term, confirmed in that term.")
ENTRIES_WAIT = Rule("An entry without a majority stays in the log, and is committed later.")
APPLIES = Rule("A server takes entries that fit, and applies committed ones in order.", vital=True)
CONFIRMED_ONLY = Rule("A follower commits no entry that its leader has not confirmed.")
READS = Rule("GetVal returns False for a key without a value, and adds no entry.", vital=True)
NO_GAP = Rule("AppendEntries returns False if the log ends before the previous index.")
PREVIOUS_TERM = Rule("AppendEntries returns False if the previous entry has another term.")
REPAIRS = Rule("After a refusal the leader goes back, until the logs agree.")
KEEPS = Rule("A follower keeps the entries that it has, and appends none twice.")
CONFLICTS = Rule("A conflicting entry is deleted with all after it, and its SetVal gets no True.")
UP_TO_DATE = Rule("A vote goes only to a log that is at least as up to date.")
ONLY_THE_LEADER = Rule("Another server returns True for SetVal only if the leader has.")
