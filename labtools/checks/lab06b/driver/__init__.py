"""Lab 6b: what its scenarios need beside the driver of lab 6.

gate     learns and proves the form of the server's entries, before any check
subject  the steps of clients and of fake leaders, and their verdicts
logs     the log of a fake leader, and how a report shows logs
wire     entries, in the submission's own messages
store    a real cluster, used as a key-value store
"""
