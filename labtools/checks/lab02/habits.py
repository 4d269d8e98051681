"""The gate of lab 2. The student chooses the messages, so it learns them from the client."""

import re
from dataclasses import replace

from labtools.author import Failed, Scene, require
from labtools.checks import primes
from labtools.checks.habits import attempt, note_broken
from labtools.checks.lab02.peers import (
    CLIENT,
    PACKINGS,
    SERVER,
    Dialect,
    Habits,
    LearnedClient,
    Run,
    Server,
    client_connects,
)


def gate(scene: Scene) -> None:
    """The server listens, or the client connects."""
    server_failure = SERVER.learn(scene, Server)
    client_failure = CLIENT.learn(scene, client_connects)
    if server_failure and client_failure:
        raise server_failure
    if SERVER.works(scene):
        learn_dialect(scene)
    note_broken(scene, [SERVER, CLIENT])


def dialects_of(run: Run) -> list[Dialect]:
    """Return the dialects that fit what the client has sent."""
    requests = [request for request, _ in run.relay.exchanges()]
    farewell = b"".join(requests[12:]).decode("latin-1")
    found = []
    for packing in ("", *PACKINGS):
        first = Dialect(packing).number(run.numbers[0])
        around = [part.decode("latin-1") for part in requests[0].split(first)]
        if len(around) == 2 and len(requests) > 6:
            dialect = Dialect(packing, around[0], around[1], farewell, run.relay.connections > 6)
            sent = zip(run.numbers, requests, strict=False)
            if all(dialect.request(number) == request for number, request in sent):
                found.append(dialect)
    return found


def meanings(for_primes: str, for_others: str) -> dict[str, bool]:
    """Return the verdict of each reply. The task's words keep their meaning, even if it errs."""
    found = {for_primes: True, for_others: False}
    for shape in found:
        if words := re.fullmatch(r"(?i)\W*(?:is )?(not )?prime\W*", shape):
            found[shape] = not words[1]
    return found


def learn_dialect(scene: Scene) -> None:
    """Note how the grader can ask the server: as its client does, or else in a common way."""
    habits = scene.known(Habits)
    candidates = [Dialect(after="\n"), Dialect(">q"), Dialect(">i")]

    def watch(scene: Scene) -> None:
        run = Run(Server(scene), primes.easy(scene.random, 12)).finish()
        habits.pair_works = True
        habits.sends_one_message = len(run.relay.exchanges()) <= 6
        candidates[:] = dialects_of(run)[:1]

    def probe(scene: Scene) -> None:
        dialect = candidates.pop(0)
        client = LearnedClient(Server(scene), dialect)
        try:
            shapes = client.shapes([7, 8, 100_003, 100_000])
        except Failed:
            if client.answers == 1 and not dialect.connects_anew:  # one answer for a connection
                candidates.insert(0, replace(dialect, connects_anew=True))
            raise
        fits = shapes[:2] == shapes[2:] and shapes[0] != shapes[1]
        require(fits, "one reply for primes, and one for other numbers", shapes)
        dialect.replies = meanings(shapes[0], shapes[1])
        habits.dialect = dialect

    if CLIENT.works(scene):
        attempt(scene, watch)
    while candidates:
        failed = attempt(scene, probe)
        if not failed or failed.certain:
            break
