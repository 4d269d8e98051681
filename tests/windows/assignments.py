"""The scene of each lab's assignment. `serve` starts its servers, and `use` its clients."""

import re

from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.lab01.peers import CONTENT
from tests.lab02.clients import ANSWERS
from tests.lab05.example import EXAMPLE

BINARY = b"\n\r\n\x1a\0" + CONTENT  # text mode would change the line ends, and stop at Ctrl-Z


def dialogue(client, *commands):
    """Type commands and end the input; return the printed lines that are not empty."""
    client.write("".join(f"{command}\r\n" for command in commands))
    client.close_stdin()
    assert client.wait(60) == 0
    return [line for line in client.lines if line]


def stop(*scripts):
    for script in scripts:
        script.interrupt()
        assert script.wait() == 0 and "Traceback" not in script.err


def lab1(serve, use, folder):
    (folder / "source").write_bytes(BINARY)
    server = serve("lab01_udp/server.py", 0, cwd=folder)
    client = use("lab01_udp/client.py", f"localhost:{server.port()}", "source", "copy", cwd=folder)
    assert client.wait() == 0 and client.out.startswith(f"Sent copy: {len(BINARY)} bytes in ")
    assert (folder / "copy").read_bytes() == BINARY
    stop(server)
    assert server.lines[1:] == [f"Saved copy: {len(BINARY)} bytes"]


def lab2(serve, use, folder):
    server = serve("lab02_tcp_threads/server.py", 0)
    port = server.port()
    clients = [use("lab02_tcp_threads/client.py", f"127.0.0.1:{port}") for _ in range(2)]
    for client in clients:
        assert client.wait() == 0
        assert client.out == f"Connected to ('127.0.0.1', {port})\n{ANSWERS}Completed\n"
        server.expect(r"^\('127.0.0.1', \d+\) disconnected$")
    stop(server)
    assert server.lines[-2:] == ["Shutting down", "Done"]


def lab3(serve, use, folder):
    ports = [free_port() for _ in range(4)]
    server = serve("lab03_zmq/server.py", *ports)
    workers = [use("lab03_zmq/prime.py", *ports[2:]), serve("lab03_zmq/gcd.py", *ports[2:])]
    for worker in workers:
        worker.expect("^Ready")
    lines = dialogue(use("lab03_zmq/client.py", *ports[:2]), "isprime 7", "gcd 1071 462")
    assert lines == ["7 is prime", "gcd for 1071 462 is 21"]
    stop(*workers, server)


def lab4(serve, use, folder):
    server = serve("lab04_grpc/server.py", 0)
    client = use("lab04_grpc/client.py", f"127.0.0.1:{server.port()}")
    assert dialogue(client, "reverse Казань", "split Hello there!", "isprime 2 9", "exit") == [
        'message: "ьназаК"',
        *["number: 2", 'parts: "Hello"', 'parts: "there!"'],
        *["2 is prime", "9 is not prime"],
        "Shutting down",
    ]
    stop(server)


def lab5(serve, use, folder):
    home, *addresses = (f"127.0.0.1:{free_port()}" for _ in range(5))
    registry = serve("lab05_chord/Registry.py", home, 5)
    registry.expect("^Registry listens")
    members = dict(zip(EXAMPLE, addresses, strict=False))
    nodes = {}
    for id, address in members.items():
        start = use if id == 26 else serve
        nodes[id] = start("lab05_chord/Node.py", home, address)
        nodes[id].expect(f"^assigned node_id={id}, ")

    def ask(address, *commands):
        return dialogue(use("lab05_chord/Client.py"), f"connect {address}", *commands)[1:]

    assert ask(home, "get_info") == [f"{id}: {address}" for id, address in members.items()]
    assert ask(members[2], "save Kazan на Волге", "save Minsk x", "remove Minsk", "find Minsk") == [
        "True, Kazan is saved in node 24",
        "True, Minsk is saved in node 16",
        "True, Minsk is removed from node 16",
        "False, Minsk does not exist in node 16",
    ]
    stop(nodes.pop(24))
    assert ask(members[16], "get Kazan") == ["True, Kazan is saved in node 26", "на Волге"]
    stop(*nodes.values(), registry)


def lab6(serve, use, folder):
    ports = write_config(folder)
    servers = [serve("lab06_raft/server.py", id, cwd=folder) for id in range(3)]
    for server, port in zip(servers, ports, strict=True):
        server.expect(f"^The server starts at 127.0.0.1:{port}\nI am a follower. Term: 0$")
    client = raft_client(use, ports[0])
    retry(client, "setval city Казань", "True")
    first = int(retry(client, "getleader", r"(\d) 127\.0\.0\.1:\d+")[1])
    client.write(f"connect 127.0.0.1 {ports[first]}\nsuspend 60\n")
    servers[first].expect("^Sleeping for 60 seconds$")
    client.send(f"connect 127.0.0.1 {ports[first - 1]}")
    retry(client, "getleader", rf"[^{first}] 127\.0\.0\.1:\d+")
    retry(client, "getval city", "Казань")
    stop(client, *servers)
    assert client.lines[-1] == "The client ends"


def write_config(folder):
    """Write the config.conf of three servers as PowerShell's `>` does; return their ports."""
    ports = [free_port() for _ in range(3)]
    text = "".join(f"{id} 127.0.0.1 {port}\r\n" for id, port in enumerate(ports))
    (folder / "config.conf").write_bytes(text.encode("utf-16"))
    return ports


def raft_client(start, port):
    client = start("lab06_raft/client.py")
    client.expect("^The client starts$")
    client.send(f"connect 127.0.0.1 {port}")
    return client


def retry(client, command, wanted):
    """Repeat a command until its answer matches, since an election may be in progress."""

    def ask():
        client.send(command)
        return re.fullmatch(wanted, client.expect("^.+$")[0])

    return wait_until(ask, f"{command} to give {wanted}")


ASSIGNMENTS = [lab1, lab2, lab3, lab4, lab5, lab6]
