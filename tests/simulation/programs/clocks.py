"""Prints how clocks, random numbers, logging, arguments, pickles and files behave."""

import argparse
import copy
import dataclasses
import datetime
import enum
import logging
import os
import pathlib
import pickle
import random
import sys
import threading
import time
import uuid
import warnings

SHORT = 0.01  # s
LONG = 600  # s, more than any pause between two lines
UTC = datetime.timezone.utc


class Role(enum.Enum):
    FOLLOWER = 1
    LEADER = 2


@dataclasses.dataclass(frozen=True, order=True)
class Entry:
    term: int
    # For an annotation in quotes, dataclasses looks this module up in sys.modules.
    command: "str" = "noop"


@dataclasses.dataclass
class State:
    role: Role
    log: list[Entry] = dataclasses.field(default_factory=list)


class Collector(logging.Handler):
    def __init__(self):
        super().__init__()
        self.records = []

    def emit(self, record):
        self.records.append(record)


def show(label, action, *args, **kwargs):
    try:
        outcome = action(*args, **kwargs)
    except Exception as error:
        outcome = type(error).__name__
    print(f"{label}: {outcome}")


def in_another_thread(action, *args):
    thread = threading.Thread(target=action, args=args, name="other")
    thread.start()
    thread.join()


def through_pickle(original):
    return pickle.loads(pickle.dumps(original))


def is_about_now(timestamp):
    return abs(timestamp - time.time()) < LONG


def show_sleep_moves_every_clock():
    for name in ["time", "monotonic", "perf_counter"]:
        for clock_name, per_second in [(name, 1), (f"{name}_ns", 10**9)]:
            clock = getattr(time, clock_name)
            began = clock()
            time.sleep(SHORT)
            # A little less than the sleep, since clocks round.
            moved = clock() - began >= SHORT * 0.9 * per_second
            print(f"time: {clock_name} type, moved:", type(began).__name__, moved)
    show("time: sleep(0)", time.sleep, 0)
    show("time: negative sleep", time.sleep, -1)
    show("time: sleep for text", time.sleep, "1")
    show("time: sleep for None", time.sleep, None)
    show("time: sleep for NaN", time.sleep, float("nan"))


def show_calendar_functions():
    print("time: after 2020:", time.time() > 1_600_000_000)
    print("time: time_ns agrees:", is_about_now(time.time_ns() / 10**9))
    print("time: localtime agrees:", is_about_now(time.mktime(time.localtime())))
    print("time: gmtime agrees:", is_about_now(as_timestamp(*time.gmtime()[:6])))
    written = datetime.datetime.strptime(time.strftime("%Y-%m-%d %H:%M:%S"), "%Y-%m-%d %H:%M:%S")
    print("time: strftime agrees:", is_about_now(written.timestamp()))
    show("time: a given moment", time.strftime, "%Y-%m-%d %H:%M:%S", time.gmtime(86_461))
    print("time: process_time type:", type(time.process_time()).__name__)


def as_timestamp(*fields):
    return datetime.datetime(*fields, tzinfo=UTC).timestamp()


def show_now_agrees_with_time():
    now = datetime.datetime.now()
    aware = datetime.datetime.now(UTC)
    with warnings.catch_warnings():
        # Deprecated since 3.12, but students still use utcnow.
        warnings.simplefilter("ignore", DeprecationWarning)
        naive_utc = datetime.datetime.utcnow()
    print("datetime: zones:", now.tzinfo, aware.tzinfo, naive_utc.tzinfo)
    print("datetime: now agrees:", is_about_now(now.timestamp()))
    print("datetime: now(utc) agrees:", is_about_now(aware.timestamp()))
    print("datetime: utcnow agrees:", is_about_now(naive_utc.replace(tzinfo=UTC).timestamp()))
    print("datetime: today agrees:", is_about_now(datetime.datetime.today().timestamp()))
    print("datetime: date.today agrees:", (datetime.date.today() - now.date()).days in (0, 1))
    show("datetime: naive minus aware", lambda: now - aware)


def show_types_of_moments():
    now = datetime.datetime.now()
    moments = {
        "now": now,
        "sum": now + datetime.timedelta(seconds=1),
        "made": datetime.datetime(2024, 2, 28),
        "parsed": datetime.datetime.fromisoformat("2024-02-28T12:00:00"),
        "min": datetime.datetime.min,
        "unpickled": through_pickle(now),
        "date": now.date(),
    }
    for label, moment in moments.items():
        kinds = [isinstance(moment, kind) for kind in (datetime.datetime, datetime.date)]
        print(f"datetime: {label} is datetime, date:", kinds, type(moment).__name__)
    print("datetime: equal after pickle:", through_pickle(now) == now)
    print("datetime: equal after deepcopy:", copy.deepcopy(now) == now)


def show_arithmetic_of_moments():
    moment = datetime.datetime(2024, 2, 28, 23, 59, 59)
    later = moment + datetime.timedelta(milliseconds=1500)
    print("datetime: sum:", later)
    print("datetime: repr:", repr(later))
    print("datetime: difference:", repr(later - moment), (later - moment).total_seconds())
    print("datetime: formatted:", f"{later:%d.%m. %H:%M}")
    show("datetime: from a timestamp", datetime.datetime.fromtimestamp, 60, UTC)
    show("datetime: no such day", datetime.datetime, 2023, 2, 29)


def show_spinning_reaches_a_time():
    clocks = {
        "time": (time.time, SHORT),
        "monotonic": (time.monotonic, SHORT),
        "now": (datetime.datetime.now, datetime.timedelta(seconds=SHORT)),
    }
    for name, (clock, pause) in clocks.items():
        deadline = clock() + pause
        while clock() < deadline:
            pass
        print(f"spin: {name} reached the deadline")


def show_seeded_numbers():
    random.seed(42)
    show("random: random", random.random)
    show("random: randint", random.randint, 150, 300)
    show("random: uniform", random.uniform, 1.5, 3)
    show("random: randrange", random.randrange, 0, 100, 5)
    show("random: choice", random.choice, "abcdef")
    show("random: choices", random.choices, "abc", k=4)
    show("random: sample", random.sample, range(10), 3)
    in_another_thread(show, "random: goes on in another thread", random.getrandbits, 32)
    cards = list(range(6))
    random.shuffle(cards)
    print("random: shuffle:", cards)
    random.seed("text")
    show("random: seeded with text", random.random)
    show("random: empty range", random.randint, 2, 1)
    show("random: choice of nothing", random.choice, [])


def show_generators_keep_their_state():
    state = random.getstate()
    first = random.random()
    random.setstate(state)
    generator = random.Random(5)
    print("random: Random(5):", generator.random(), generator.randint(1, 100))
    print("random: setstate repeats:", random.random() == first)
    print("random: equal after pickle:", through_pickle(generator).random() == generator.random())
    print("random: is a Random:", isinstance(generator, random.Random))
    print("random: unseeded ones differ:", random.Random().random() != random.Random().random())
    print("random: SystemRandom in range:", 0 <= random.SystemRandom().random() < 1)
    random.seed()
    print("random: seed() starts afresh:", random.random() != first)


def show_uuids():
    random.seed(1)
    first = uuid.uuid4()
    random.seed(1)
    print("uuid: ignores the seed:", uuid.uuid4() != first)
    print("uuid: version, length:", first.version, len(str(first)))
    print("uuid: is a UUID:", isinstance(first, uuid.UUID))
    print("uuid: equal after parsing:", uuid.UUID(first.hex) == first)
    print("uuid: equal after pickle:", through_pickle(first) == first)
    show("uuid: from a name", uuid.uuid5, uuid.NAMESPACE_OID, "node")


def show_logging_to_stdout():
    layout = "logging: %(levelname)s %(name)s %(threadName)s %(funcName)s %(message)s"
    logging.basicConfig(stream=sys.stdout, level=logging.INFO, format=layout)
    logging.basicConfig(stream=sys.stdout, format="logging: WRONG, configured twice")
    logging.debug("WRONG, below the level")
    logging.info("term %d", 3)
    logger = logging.getLogger("node")
    in_another_thread(lambda: logger.warning("from a thread"))
    logger.setLevel(logging.ERROR)
    child = logging.getLogger("node.timer")
    child.warning("WRONG, below the parent's level")
    child.error("from a child")
    print("logging: same logger again:", logging.getLogger("node") is logger)


def show_own_handler():
    collector = Collector()
    logger = logging.getLogger("collected")
    logger.propagate = False
    logger.addHandler(collector)
    logger.info("kept %s", "here")
    logger.error("failed", exc_info=KeyError())
    logger.removeHandler(collector)
    first = collector.records[0]
    print("handler: messages:", [record.getMessage() for record in collector.records])
    print("handler: exception:", collector.records[1].exc_info[0].__name__)
    print("handler: created agrees with time:", is_about_now(first.created))
    print("handler: thread is get_ident:", first.thread == threading.get_ident())


def show_arguments():
    print("argv:", pathlib.Path(sys.argv[0]).name, sys.argv[1:], __name__)
    parser = argparse.ArgumentParser()
    parser.add_argument("--node", type=int, default=1)
    print("argparse: prog:", parser.prog)
    show("argparse: defaults", parser.parse_args)
    sys.argv.extend(["--node", "4"])
    show("argparse: after extending sys.argv", parser.parse_args)
    sys.argv[-1] = "four"
    try:
        parser.parse_args()
    except SystemExit as error:
        print("argparse: a bad value exits with:", error.code)


def show_own_classes():
    state = State(Role.LEADER, [Entry(2, "set"), Entry(1)])
    restored = through_pickle(state)
    print("dataclass: module:", State.__module__)
    print("dataclass: asdict:", dataclasses.asdict(state))
    print("dataclass: sorted:", sorted(state.log))
    show("dataclass: frozen", setattr, state.log[0], "term", 3)
    print("pickle: restored:", restored)
    print("pickle: equal, same class:", restored == state, type(restored) is State)
    print("pickle: same function:", through_pickle(show) is show)
    show("pickle: a lock", pickle.dumps, threading.Lock())
    show("deepcopy: a lock", copy.deepcopy, threading.Lock())


def write_with_open(name):
    with open(name, "w") as file:
        file.write("one\n")
        file.flush()
        os.fsync(file.fileno())
    with open(name, "a") as file:
        print("two", file=file)
    with open(name) as file:
        print("files: lines:", file.readlines())


def show_files():
    # A name of its own, so that two runs can share a directory.
    folder = pathlib.Path(f"files-{uuid.uuid4().hex}")
    draft = folder / "state.tmp"
    final = folder / "state.txt"
    os.makedirs(folder)
    show("files: mkdir again", folder.mkdir)
    show("files: open a missing one", open, draft)
    write_with_open(str(draft))
    show("files: create an existing one", open, draft, "x")
    os.replace(draft, final)
    print("files: exist after replace:", os.path.exists(draft), final.exists())
    print("files: text:", repr(final.read_text()))
    print("files: in the current directory:", (pathlib.Path(os.getcwd()) / final).is_file())
    draft.write_bytes(b"12345")
    show("files: size", os.path.getsize, draft)
    print("files: listdir:", sorted(os.listdir(folder)))
    print("files: glob:", [path.name for path in folder.glob("*.txt")])
    os.remove(draft)
    final.unlink()
    show("files: remove a missing one", os.remove, draft)
    folder.rmdir()
    show("files: folder is left", folder.exists)


def main():
    show_sleep_moves_every_clock()
    show_calendar_functions()
    show_now_agrees_with_time()
    show_types_of_moments()
    show_arithmetic_of_moments()
    show_spinning_reaches_a_time()
    show_seeded_numbers()
    show_generators_keep_their_state()
    show_uuids()
    show_logging_to_stdout()
    show_own_handler()
    show_arguments()
    show_own_classes()
    show_files()


if __name__ == "__main__":
    main()
