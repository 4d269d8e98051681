"""Labs 6 and 6b: one server among fake peers. Each module uses only those below it here.

gate     learns the server's habits, before any check
sharing  takes the rows of a table, or several scenarios, on one server
timing   the steps that measure time
subject  the steps of a scenario, and their verdicts
peers    what the fake peers do with the server's calls
link     the process and its sockets
wire     requests and replies, in the submission's own messages
extras   the further fields of these messages
"""
