"""Prints how standard streams, ports, deep recursion and mistyped names behave."""

import asyncio
import codecs
import faulthandler
import io
import os
import socket
import sys
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor

import grpc

HOST = "127.0.0.1"


def show(label, action):
    try:
        outcome = action()
    except Exception as error:
        outcome = type(error).__name__
    print(f"{label}: {outcome}")


def print_through(label, stream):
    """Print as a program does that has replaced its stdout."""
    sys.stdout.flush()
    sys.stdout = stream
    print(f"{label}: привет")
    stream.write(f"{label}: written\n")
    stream.flush()
    sys.stdout = sys.__stdout__


def show_streams():
    faulthandler.enable()
    sys.stdout.reconfigure(encoding="utf-8", line_buffering=True)
    sys.stdin.reconfigure(encoding="utf-8")
    wrapper = io.TextIOWrapper(sys.stdout.buffer, encoding="utf-8")
    print_through("wrapper", wrapper)
    wrapper.detach()
    print_through("codec", codecs.getwriter("utf-8")(sys.stdout.buffer))
    with open(sys.stdout.fileno(), "w", encoding="utf-8", closefd=False) as reopened:
        print_through("open", reopened)
    with os.fdopen(sys.stdout.fileno(), "w", 1, "utf-8", closefd=False) as reopened:
        print_through("fdopen", reopened)
    captured = io.StringIO()
    print_through("captured", captured)
    print("only in the other stream:", captured.getvalue().splitlines())
    sys.stdout.buffer.write(b"bytes\n")
    sys.stdout.buffer.flush()
    os.write(1, b"descriptor\n")


def bind(port):
    with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        probe.bind((HOST, port))
        return probe.getsockname() == (HOST, port)


def is_in_use(port):
    with socket.socket() as probe:
        probe.settimeout(10)
        return probe.connect_ex((HOST, port)) == 0


async def connect_in_a_loop(port):
    _, writer = await asyncio.open_connection(HOST, port)
    writer.close()
    await writer.wait_closed()


async def listen_in_a_loop(port):
    async with await asyncio.start_server(print, HOST, port):
        return "free"


def show_port(label, port):
    show(f"{label}: open_connection", lambda: asyncio.run(connect_in_a_loop(port)))
    show(f"{label}: start_server", lambda: asyncio.run(listen_in_a_loop(port)))
    show(f"{label}: connect_ex", lambda: is_in_use(port))
    show(f"{label}: create_connection", lambda: socket.create_connection((HOST, port)).close())
    show(f"{label}: bind", lambda: bind(port))
    show(f"{label}: create_server", lambda: socket.create_server((HOST, port)).close())


def call(address):
    with grpc.insecure_channel(address, [("grpc.enable_http_proxy", 0)]) as channel:
        try:
            channel.unary_unary("/test.Service/Call")(b"", timeout=60)
        except grpc.RpcError as error:
            return error


def show_ports(server, port):
    server.start()
    show_port("a port in use", port)
    show("any port: start_server", lambda: asyncio.run(listen_in_a_loop(0)))
    show("a port as text", lambda: bind(str(port)))
    for form in "{}: {}", "{}:+{}", "dns:///{}:{}", "ipv4:{}: {}":
        print(f"address {form!r}:", call(form.format(HOST, port)).code())


def descend(depth):
    if depth % 1000 == 0:
        time.sleep(0.001)
    return descend(depth - 1) + 1 if depth else 0


def show_recursion():
    show("too deep", lambda: descend(3000))
    sys.setrecursionlimit(4000)
    show("with a higher limit", lambda: descend(3000))


class Worker(threading.Thread):
    pass


def show_typos(server, port):
    with grpc.insecure_channel(f"{HOST}:{port}") as channel:
        things = {
            "error": call(f"{HOST}:{port}"),
            "channel": channel,
            "method": channel.unary_unary("/test.Service/Call"),
            "server": server,
            "timer": threading.Timer(1, print),
            "own thread": Worker(),
            "lock": threading.Lock(),
            "rlock": threading.RLock(),
            "condition": threading.Condition(),
            "event": threading.Event(),
            "semaphore": threading.Semaphore(),
            "future": Future(),
            "stdout": sys.stdout,
        }
    for label, thing in things.items():
        print(f"{label}:", [hasattr(thing, name) for name in ("message", "_votes", "locked")])


def main():
    show_streams()
    server = grpc.server(ThreadPoolExecutor(1), options=[("grpc.so_reuseport", 0)])
    port = server.add_insecure_port(f"{HOST}:0")
    show_ports(server, port)
    show_typos(server, port)
    server.stop(None).wait()
    show_recursion()


main()
