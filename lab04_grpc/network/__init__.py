"""The set-up of gRPC. Labs 5 and 6 have the first two files too.

    rpc.py           gRPC's options, and how to open a channel or bind a port
    proto_stubs.py   compiles service.proto
    threads.py       the server's threads

It may import cli/.
"""
