"""The checks of server and client, with the grader at the other end where it can be."""

import contextlib
import functools
from collections.abc import Callable, Iterator

from labtools.author import (
    Failed,
    NotReached,
    Scene,
    check,
    pass_time,
    relying_on,
    scenario_of,
    wait,
)
from labtools.checks import primes
from labtools.checks.habits import CommandLines, check_command_lines
from labtools.checks.lab03.habits import (
    ROLES,
    agree_on_another_order,
    check_alone,
    check_together,
    insist_on_who_binds,
)
from labtools.checks.lab03.peers import (
    CLIENT,
    GCD,
    NUDGE,
    POLL_TIME,
    PRIME,
    SERVER,
    Habits,
    Screen,
    Server,
)
from labtools.checks.lab03.systems import (
    Bench,
    Together,
    any_pairs,
    right_answer,
    some_command,
    system,
    working,
)

# s until a slow worker answers. A server that waits so long for an answer fails the check of R6.
_SLOW_ANSWER_TIME = POLL_TIME + 1


@check(points=5, requirement="R11", milestone=4, name="All programs take the task's arguments")
def command_lines(scene: Scene) -> None:
    """The arguments are ports, in the order client_inputs, client_outputs, worker_inputs,
    worker_outputs. The server takes all four, the client the first two, and a worker the last
    two.
    """
    if scene.known(Habits).together and not any(role.works(scene) for role in ROLES):
        for role in ROLES:
            del scene.known(CommandLines).forms[role.name]
            del scene.known(CommandLines).fixed[role.name]
        check_together(working(scene, PRIME, GCD)[0], scene)
    elif not agree_on_another_order(scene):
        check_command_lines(scene, {role: functools.partial(check_alone, role) for role in ROLES})


def _ask_both(scene: Scene, programs: Bench | Together) -> None:
    workers = working(scene, PRIME, GCD) if isinstance(programs, Together) else [PRIME, GCD]
    for worker in workers:
        programs.ask(some_command(scene, worker))


def _check_carries(scene: Scene, programs: Bench | Together) -> None:
    _ask_both(scene, programs)
    if isinstance(programs, Bench):  # where no worker of the submission has to answer them
        # A program that carries a command must not judge its numbers.
        numbers = 0, 1, max(primes.spread(scene.random))
        commands = any_pairs(scene) + [f"isprime {number}" for number in numbers]
        for command in commands:
            programs.ask(command)


@check(points=10, requirement="R5", milestone=3, name="The server passes on lines and answers")
def server_passes_messages_on(scene: Scene) -> None:
    """The server confirms each line from client_inputs and publishes it unchanged on
    worker_inputs. It publishes each message from worker_outputs unchanged on client_outputs.
    A late answer must not wait for the next line.
    """
    programs = system(scene, SERVER)
    _check_carries(scene, programs)
    if isinstance(programs, Bench) and programs.server:  # Only the workers know what a command is.
        programs.server.submit("hello")
        programs.server.worker_inputs.expect("hello")


@scenario_of(server_passes_messages_on)
def late_answers_need_no_further_line(scene: Scene) -> None:
    programs = system(scene, SERVER)
    if isinstance(programs, Together):
        _delay_own_worker(scene, programs)
    elif programs.server:
        _answer_late(scene, programs.server)


def _answer_late(scene: Scene, server: Server) -> None:
    """Answer two commands late, since some servers take only one answer after the last line."""
    commands = [some_command(scene, worker) for worker in (GCD, PRIME)]
    with relying_on(scene, a_line_without_a_worker_blocks_nothing):
        for command in commands:
            server.submit(command)
            server.confirmation()
            server.worker_inputs.expect(command)
    _let_workers_be_slow(scene)
    for command in commands:
        answer = right_answer(command)
        scene.note_step(f"send to worker_outputs: {answer}")
        server.worker_outputs.send(answer)
        with _held_answer_if_demanded(scene, functools.partial(_send_next_line, server, answer)):
            server.client_outputs.expect(answer)


def _send_next_line(server: Server, answer: str) -> None:
    """Raise Failed unless a further line makes the server publish an answer that it holds."""
    server.submit(NUDGE)
    server.client_outputs.expect(answer)
    server.confirmation()


def _delay_own_worker(scene: Scene, programs: Together) -> None:
    """Freeze a worker for a while. The messages are the student's own, so any bytes count."""
    client = programs.clients[0]
    worker = programs.workers[0]
    role = PRIME if worker.role == PRIME.name else GCD
    programs.ask(some_command(scene, role))
    wait(client.awaits_input, client, idle=POLL_TIME)  # No earlier line may pass for the command.
    worker.pause()
    to_workers = programs.sent_to(role)
    command = some_command(scene, role)
    programs.tell(command)
    if not wait(lambda: programs.sent_to(role) > to_workers, *scene.programs, idle=POLL_TIME):
        raise NotReached("the command for a frozen worker did not leave the server")
    client.pause()  # It must neither give up nor send another line.
    _let_workers_be_slow(scene)
    to_clients = programs.sent_to(CLIENT)
    worker.resume()
    with _held_answer_if_demanded(scene, functools.partial(_type_next_lines, programs, command)):
        wait(
            lambda: programs.sent_to(CLIENT) > to_clients,
            programs.server,
            worker,
            idle=POLL_TIME,
            expected=f"the server passes on the answer to `{command}`",
        )


def _type_next_lines(programs: Together, command: str) -> None:
    """Raise Failed unless further lines make a client print the answer to an earlier command."""
    programs.add_client()  # The first one may read no line until it has its answer.
    screens = [Screen(client, NUDGE) for client in programs.clients]
    programs.clients[0].resume()
    programs.scene.note_step(f"type in the clients: {NUDGE}")
    pattern = programs.pattern(command)
    wait(
        lambda: any(screen.find(pattern) for screen in screens),
        programs.server,
        idle=POLL_TIME,
        expected=f"a client prints an answer to `{command}`",
    )


@contextlib.contextmanager
def _held_answer_if_demanded(scene: Scene, ask_again: Callable[[], None]) -> Iterator[None]:
    """Make the wait for a late answer a remark, if the task let it wait for the next line.

    An answer that `ask_again` does not bring either is lost, which every edition forbids.
    """
    try:
        yield
    except Failed as failed:
        failed.steps = list(scene.tried)
        try:
            ask_again()
        except Failed:
            raise failed from None
        if not scene.waives("A late answer must not wait for the next line"):
            failed.seen = "it did so only after a client had sent a further line"
            raise
        scene.remark(
            f"A worker took {_SLOW_ANSWER_TIME:g} s, and your server passed its answer on only "
            "after a client had sent a further line. Poll both sockets at once."
        )


def _let_workers_be_slow(scene: Scene) -> None:
    scene.note_step(f"the workers take {_SLOW_ANSWER_TIME:g} s, and no client sends a further line")
    pass_time(_SLOW_ANSWER_TIME)


@check(
    points=6,
    requirement="R6",
    milestone=3,
    name="A command whose worker is not running does not block the next",
)
def a_line_without_a_worker_blocks_nothing(scene: Scene) -> None:
    """The server does not depend on the workers: they may start after the clients, and a line
    that none of them answers does not block the next.
    """
    programs = system(scene, SERVER)
    if isinstance(programs, Together) and len(programs.workers) > 1:
        programs.workers.pop().kill()
    scene.note_step("gcd is not running")
    for line in ("hello", some_command(scene, GCD)):
        programs.tell(line)
        programs.ask(some_command(scene, PRIME))


@check(points=3, requirement="R6", milestone=3, name="Workers may connect after the client")
def workers_may_come_last(scene: Scene) -> None:
    """The server does not depend on the workers: they may start after the clients, and a line
    that none of them answers does not block the next.
    """
    _ask_both(scene, system(scene, SERVER, workers_last=True))


@check(points=8, requirement="R7", milestone=4, name="The client sends lines and prints answers")
def client_sends_and_prints(scene: Scene) -> None:
    """The client sends each typed line to client_inputs, and prints the messages from
    client_outputs.
    """
    _check_carries(scene, system(scene, CLIENT))


@check(points=5, requirement="R8", milestone=4, name="A second client prints the answer too")
def every_client_gets_the_answer(scene: Scene) -> None:
    """Several clients can be connected, and each prints the answers to all of them."""
    programs = system(scene, CLIENT, CLIENT)
    worker = working(scene, GCD, PRIME)[0]
    programs.ask(some_command(scene, worker), everywhere=True)


@check(
    points=3,
    requirement="R8",
    milestone=4,
    name="Two clients in turns have their commands answered",
)
def two_clients_ask_in_turns(scene: Scene) -> None:
    """Several clients can be connected, and each prints the answers to all of them."""
    roles = [CLIENT, CLIENT]
    if SERVER in working(scene, SERVER, CLIENT):
        roles.append(SERVER)
    programs = system(scene, *roles)
    worker = working(scene, GCD, PRIME)[0]
    for k in range(4):
        programs.ask(some_command(scene, worker), client=k % 2)


@check(points=4, requirement="R10", milestone=4, name="Twenty commands in a row are all answered")
def many_commands_in_a_row(scene: Scene) -> None:
    """The programs run until they are stopped, and answer any number of commands."""
    insist_on_who_binds(scene)
    roles = dict.fromkeys([SERVER, *working(scene, *ROLES)])
    programs = system(scene, *roles)
    for _ in range(10):
        _ask_both(scene, programs)


@check(points=2, requirement="R9", milestone=4, name="The client works with the grader's server")
def client_works_with_the_reference(scene: Scene) -> None:
    """The programs use the task's socket types and plain text, and only the server binds, so
    they work with those of other authors.
    """
    insist_on_who_binds(scene)
    check_alone(CLIENT, scene)


@check(
    points=2,
    requirement="R9",
    milestone=3,
    name="The server works with the grader's client and workers",
)
def server_works_with_the_reference(scene: Scene) -> None:
    """The programs use the task's socket types and plain text, and only the server binds, so
    they work with those of other authors.
    """
    insist_on_who_binds(scene)
    check_alone(SERVER, scene)
