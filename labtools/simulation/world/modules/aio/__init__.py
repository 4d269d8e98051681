"""asyncio and `grpc.aio`.

Each process runs asyncio's own Python source, on its simulated threads and clock. A loop and all
its tasks are in one simulated thread, so a pause of that thread stops them all.

    package.py      which modules of asyncio run, and what is added to them
    loop.py         the event loop, which waits in virtual time
    tasks.py        what each task waits for, so that a finding can name it
    sockets.py      the streams, with which a program may try a port
    grpc_client.py  channels and unary calls
    grpc_server.py  the server
"""
