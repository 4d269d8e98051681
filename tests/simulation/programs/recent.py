"""Prints how the names and parameters behave that Python 3.12 to 3.15 have added."""

import asyncio
import contextvars
import copy
import datetime
import logging
import multiprocessing
import os
import pickle
import queue
import random
import socket
import sys
import threading
import time
import uuid
from concurrent import futures
from decimal import Decimal

ROLE = contextvars.ContextVar("role", default="follower")


def show(label, action, *args, **kwargs):
    try:
        outcome = action(*args, **kwargs)
    except Exception as error:
        outcome = type(error).__name__
    print(f"{label}: {outcome}")


def show_contexts():
    def change_role():
        print("role at the start:", ROLE.get())
        time.sleep(0.01)
        ROLE.set("leader")

    ROLE.set("candidate")
    copied = contextvars.copy_context()
    for context in None, contextvars.Context(), copied:
        thread = threading.Thread(target=change_role, context=context)
        thread.start()
        thread.join()
    print("roles afterwards:", ROLE.get(), copied[ROLE])


def show_timeouts_of_other_types():
    brief = Decimal("0.01")
    lock = threading.Lock()
    lock.acquire()
    show("sleep", time.sleep, brief)
    show("sleep for a string", time.sleep, "1")
    show("lock", lock.acquire, timeout=brief)
    show("event", threading.Event().wait, brief)
    show("event for a string", threading.Event().wait, "1")


def show_locked():
    kinds = multiprocessing.Lock, multiprocessing.RLock, multiprocessing.Semaphore
    for kind in threading.RLock, threading.Condition, *kinds:
        lock = kind()
        with lock:
            print("locked inside:", lock.locked())
        print("locked outside:", lock.locked())


def show_pools_and_queues():
    with futures.ThreadPoolExecutor(2) as pool:
        print("map:", list(pool.map(str, range(4), buffersize=2)))
    show("unknown option of a pool", futures.ThreadPoolExecutor, size=1)
    votes = queue.Queue()
    votes.put(1)
    votes.shutdown()
    show("put after the end", votes.put, 2)
    show("get what was left", votes.get)
    show("get after the end", votes.get)


def show_identifiers():
    for make in uuid.uuid1, uuid.uuid4, uuid.uuid6, uuid.uuid7, uuid.uuid8:
        made = make()
        print("version:", made.version, pickle.loads(pickle.dumps(made)) == made)
    ordered = [uuid.uuid7() for _ in range(20)]
    print("in order:", ordered == sorted(ordered))
    print("of this time:", abs(ordered[0].time / 1000 - time.time()) < 60)
    print("from parts:", uuid.uuid8(1, 2, 3))


def show_others():
    day = datetime.date.strptime("2001-02-03", "%Y-%m-%d")
    print("dates:", copy.replace(day, year=2002))
    random.seed(1)
    print("binomial:", random.binomialvariate(100, 0.5))
    print("cores:", os.process_cpu_count() > 0)
    with open(__file__, "rb") as source:
        buffer = bytearray(3)
        print("read into:", os.readinto(source.fileno(), buffer), buffer)
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        show("all errors", socket.create_connection, unused.getsockname(), all_errors=True)


def show_task_names():
    async def log():
        logging.warning("in a task")

    async def start():
        await asyncio.create_task(log(), name="late")
        await asyncio.create_task(log(), name="eager", eager_start=True)

    logging.basicConfig(stream=sys.stdout, format="%(message)s: %(taskName)s")
    asyncio.run(start())
    logging.warning("in no task")


if __name__ == "__main__":
    show_contexts()
    show_timeouts_of_other_types()
    show_locked()
    show_pools_and_queues()
    show_identifiers()
    show_others()
    show_task_names()
