"""The set-up of gRPC, which labs 5 and 6 have too.

    rpc.py           gRPC's options, and how to open a channel or bind a port
    proto_stubs.py   compiles service.proto

It may import cli/.
"""
