"""What only programs written against an earlier release need.

Today's code needs only `redirects`: a kit's Gradescope command names a module that has moved.

redirects           the table of old module paths and names, and the import hook that follows it
chord, raft, udp    the scripts and invariants that the scenarios of labs 5, 6 and 1 have replaced
walks               checks by a model and random steps, which `labtools.author` imports on demand
zeromq              the socket that ZmqPeer has replaced
gradebook           the gradebook's functions that take sheets of marks
planning            `plan`, which takes a command line
single_names        single functions and constants that have no other user
"""
