"""The broker: python3 server.py CLIENT_INPUTS CLIENT_OUTPUTS WORKER_INPUTS WORKER_OUTPUTS

    client REQ --> REP client_inputs     worker_inputs  PUB --> SUB worker
    client SUB <-- PUB client_outputs    worker_outputs SUB <-- PUB worker

It passes lines to all workers and answers to all clients. It knows no command and never waits for
an answer, so workers and clients may come and go.
"""

import sys
from contextlib import suppress

import zmq


def main() -> None:
    if len(sys.argv) != 5:
        ports = "CLIENT_INPUTS CLIENT_OUTPUTS WORKER_INPUTS WORKER_OUTPUTS"
        sys.exit(f"Usage: python3 server.py {ports}")
    context = zmq.Context()
    sockets = [context.socket(kind) for kind in (zmq.REP, zmq.PUB, zmq.PUB, zmq.SUB)]
    for sock, port in zip(sockets, sys.argv[1:], strict=True):
        try:
            sock.bind(f"tcp://127.0.0.1:{port}")
        except zmq.ZMQError as error:
            sys.exit(f"Cannot listen on port {port}: {error}")
    client_inputs, client_outputs, worker_inputs, worker_outputs = sockets
    worker_outputs.subscribe("")
    poller = zmq.Poller()
    poller.register(client_inputs, zmq.POLLIN)
    poller.register(worker_outputs, zmq.POLLIN)
    while True:
        # Milestone 3: wait for either socket; confirm and pass on a line, or an answer (R5, R6).
        ready = dict(poller.poll())
        if client_inputs in ready:
            worker_inputs.send(client_inputs.recv())
            client_inputs.send(b"ok")  # A REP socket takes no request before it has replied.
        if worker_outputs in ready:
            client_outputs.send(worker_outputs.recv())
        # End. Starter: raise NotImplementedError("milestone 3", client_inputs.recv())


if __name__ == "__main__":
    with suppress(KeyboardInterrupt):
        main()
