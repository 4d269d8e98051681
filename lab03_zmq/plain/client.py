"""Send typed lines and print all answers: python3 client.py CLIENT_INPUTS CLIENT_OUTPUTS

Answers are published to every client, and a line may get none. So after each line the client
prints whatever has come, and does not count on one answer.
"""

import sys
from contextlib import suppress

import zmq

QUIET = 100  # ms without an answer, after which the prompt returns


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit("Usage: python3 client.py CLIENT_INPUTS CLIENT_OUTPUTS")
    context = zmq.Context()
    client_outputs = context.socket(zmq.SUB)
    client_outputs.subscribe("")
    client_outputs.connect(f"tcp://127.0.0.1:{sys.argv[2]}")
    client_inputs = context.socket(zmq.REQ)
    client_inputs.linger = 0  # Ctrl-C ends the client even if no server has taken its line.
    client_inputs.connect(f"tcp://127.0.0.1:{sys.argv[1]}")
    while True:
        line = input("> ")
        # Milestone 4: send the line unless it is empty, and print all answers (R7, R8).
        if line:
            client_inputs.send_string(line)
            client_inputs.recv()  # the server's confirmation
        while client_outputs.poll(QUIET):
            print(client_outputs.recv_string())
        # End.


if __name__ == "__main__":
    with suppress(KeyboardInterrupt, EOFError):
        main()
