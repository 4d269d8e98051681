"""What a check works with. labtools.author offers it; nothing here knows a lab.

Declaring a check, and running its steps:

lab         declares a lab and its checks; commands has the command lines of its programs
scene       the argument of every check, through which it starts programs; begin reading here
scenarios   set-ups, and tables of test cases; row_paths names their rows for a later run
steps       the steps of a check, with their times and the lines printed during them
waits       waits for a condition, as long as the programs can still make it true
tested      counts the steps, waits, comparisons and passed rows of the checks

The programs under test:

program     a running program; output has what it prints, and tracebacks its exceptions
cluster     starts several programs with a relay on every link; cluster_client calls them
ports       counts the sockets that listen on local ports

Talking to them:

network     the faults that the relays apply to messages
udp         a fake peer and a relay for datagrams
tcp         a connection to a program; wire is a TCP relay that records both directions
zmq_peer    a ZeroMQ socket of the grader
protos      compiles a submission's .proto files, and calls their services
calls       a gRPC client that records its calls; grpc_server calls a server's methods by name
grpc_peer   a fake gRPC server
grpc_relay  a relay for gRPC calls; addresses swaps the ports in a message

When a check fails:

verdicts    the ways in which a check ends without passing
blame       finds the step and the program that a failure is about
delays      tells whether a busy machine may be the cause
pictures    the state that explains a failure, for a report to draw
"""
