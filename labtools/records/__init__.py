"""What a judge sees of running programs, as plain data. Nothing here knows a lab.

The grader, the live page and the simulation all record in these forms.

trace            the events that a diagram shows
history          the records of a run, in their order
methods          the RPCs of a compiled .proto file
messages         fills and reads their messages
calls            the record of a gRPC call
wrong_returns    plain words for a call whose handler has not returned its reply
batch            the calls that have begun or ended in one interval
operations       a client's request, with all its tries
linearizability  searches for an order of operations that explains their results
"""
