"""Lab 1: the rules of the task that its models judge, and the harm that breaking some can do."""

from labtools.author import Rule

CORRUPT = "a corrupt file"
INCOMPLETE = "a client that leaves out a piece of the file"
STALLED = "a transfer that one lost or repeated message stalls for good"

# The server
ACKS_START = Rule("A start message gets its ack.", vital=True)
ACKS_DATA = Rule("The awaited data message gets its ack.", vital=True)
SAVES = Rule("A complete file is saved.", vital=True)
NAMES = Rule("A file has the name from its start message.")
GOES_ON = Rule("The server takes one file after the other, with any name.")
STAYS = Rule("The server runs on while no message comes.")
ANY_SEQNO0 = Rule("The numbers may begin anywhere, and may gain a digit.")
RAW = Rule("The data may have any bytes.", needs=SAVES)
FULL = Rule("A data message may be as long as buf_size.")
EMPTY = Rule("An empty file is complete with its start message.", needs=SAVES)
SIZES = Rule("A file may be tiny or large.", needs=SAVES)
START_AGAIN = Rule("A duplicate of a start message gets its ack, and changes nothing.")
DATA_AGAIN = Rule("A duplicate of a data message gets its ack, and changes nothing.")
LATE = Rule("A duplicate may come after later messages.")
EARLY = Rule("A message that comes too early is not taken.")
SEVERAL = Rule("Each client has its own session.")
NO_SESSION = Rule("Data without a session gets no ack, and does not stop the server.")
RECEIVES_ANYHOW = Rule("The server's rules hold when several of them apply at once.")
PATIENT = Rule("An unfinished session outlasts a silence of less than 3 s.")
ABANDONS = Rule("An unfinished session is abandoned after 3 s of silence.")
KEEPS = Rule("A finished session is kept for 1 s.")
REMOVES = Rule("A finished session is removed after 1 s.")
RETURNS = Rule("A client whose session has ended can send a new file.")

# The client
BEGINS = Rule("The client begins with a start message.", vital=True)
ANNOUNCES = Rule("The start message has the file's name and size.")
SENDS_ON = Rule("After an ack, the client sends the next data message.", vital=True)
IN_ORDER = Rule("The data messages are numbered one by one.")
INTACT = Rule("The data messages have the file's bytes.")
ENDS = Rule("The client ends after the last ack.")
ANY_FILE = Rule("A file may have any bytes and any size.", needs=SENDS_ON)
FITS = Rule("No data message is longer than buf_size.", needs=SENDS_ON)
WAITS = Rule("Without an ack, the client sends no new message.", needs=SENDS_ON)
OWN_ACK = Rule("The ack to an earlier message does not count.")
RETRIES = Rule("Without an ack, the client sends the same message again.", needs=SENDS_ON)
PACE = Rule("A retry comes after 0.5 s.")
KEEPS_PACE = Rule("An old ack does not put off a retry.")
GIVES_UP = Rule("The client ends after 5 retries of one message.")
SENDS_ANYHOW = Rule("The client's rules hold when several of them apply at once.")
