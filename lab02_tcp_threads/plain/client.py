"""Ask a server which numbers are prime: python3 client.py HOST:PORT

TCP carries a stream of bytes and no messages. So each number and each answer ends with a newline.
"""

import socket
import sys

NUMBERS = [15492781, 15492787, 15492803, 15492811, 15492810, 15492833]
NUMBERS += [15492859, 15502547, 15520301, 15527509, 15522343, 1550784]
TIMEOUT = 30  # s for an answer, which includes the wait for a free worker


def ask_all(host: str, port: int) -> None:
    """Print the answer for each number; raise OSError if the server is not there, or goes."""
    # Milestone 1: connect; send a number, read a whole line, print it, and so on (R1 to R3).
    with socket.create_connection((host, port), TIMEOUT) as sock, sock.makefile() as answers:
        for number in NUMBERS:
            sock.sendall(f"{number}\n".encode())
            answer = answers.readline()
            if not answer.endswith("\n"):
                raise ConnectionError("it has closed the connection")
            print(answer, end="")
    # End.


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit("Usage: python3 client.py HOST:PORT")
    host, port = sys.argv[1].split(":")
    try:
        ask_all(host, int(port))
    except OSError as error:
        sys.exit(f"The server is unavailable: {error}")


if __name__ == "__main__":
    main()
