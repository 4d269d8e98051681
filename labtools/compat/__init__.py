"""What only programs written against an earlier release need. Today's code uses none of it.

moved      the table of old module paths and names, and the import hook that follows it
chord      the scripts and invariants that the model of lab 5 has replaced
gradebook  the gradebook for callers that have results, but no record of a term
raft       the scripted peers and invariants that the models of labs 6 and 6b have replaced
zeromq     the socket of lab 3 that ZmqPeer has replaced
retired    single functions and constants that have no other user
"""
