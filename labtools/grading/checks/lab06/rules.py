"""Lab 6: the rules of the task that its walk judges. Each belongs to one check."""

from labtools.author import Rule

ADOPTS = Rule("A higher term in a request becomes the server's term.")
ADOPTS_FROM_REPLY = Rule("A higher term in a reply becomes the server's term.")
STALE = Rule("A request with a stale term changes nothing, and gets False.")
TELLS_TERM = Rule("A reply has the server's term as it is after the request.")
STEPS_DOWN = Rule("A higher term in a request makes a leader a follower.")
FIRST_VOTE = Rule("The first candidate of a term gets the vote.")
ONE_VOTE = Rule("A server gives no second vote in a term.")
FOLLOWS = Rule("A server follows the sender of a heartbeat of its term.")
STANDS = Rule("When its timer runs out, a follower asks every peer in the next term.")
HEARTBEAT_RESETS = Rule("An accepted heartbeat resets the timer.", needs=STANDS)
VOTE_RESETS = Rule(
    "Giving a vote and stepping down reset the timer; a refusal does not.", needs=STANDS
)
LEADS = Rule("A candidate that all peers vote for leads.")
BARE_MAJORITY = Rule("A majority is enough, whatever the other servers do.")
MAJORITY = Rule("A leader has the votes of more than half of the servers.", needs=LEADS)
MINORITY = Rule("A candidate that no peer answers does not lead, and starts a new election.")
LATE_VOTES = Rule("Votes that arrive after their election has ended do not count.", needs=LEADS)
HEARTBEATS = Rule("A leader sends its term and its id to every peer, at a steady pace.")
NAMES_LEADER = Rule("GetLeader returns the leader of the server's term.")
NAMES_VOTE = Rule("Without a leader, GetLeader returns the server's vote, or nothing.")
SLEEPS = Rule("A suspended server is silent for the given time, and then goes on.")
TIMER_SLEEPS = Rule("The timer does not run during the sleep, and is reset after it.", needs=STANDS)
PRINTS = Rule("A server prints the lines of the task.")

ALL = frozenset(rule for rule in list(globals().values()) if isinstance(rule, Rule))
