"""Lab 3: two ways to run a submission, `Bench` and `Together`, with the same methods."""

import itertools
import math
import re
from collections.abc import Sequence

from labtools.author import Program, Scene, TcpRelay, pass_time, wait
from labtools.checks import primes
from labtools.checks.habits import Role
from labtools.checks.lab03.peers import (
    CLIENT,
    GCD,
    POLL_TIME,
    PRIME,
    SERVER,
    Client,
    Habits,
    Screen,
    Server,
    Worker,
)

WORKERS = {"isprime": PRIME, "gcd": GCD}
JOIN_TIME = 0.5  # s from a connection until a subscription has arrived, which the grader cannot see
_LINE_TIME = 0.6  # s for a client to finish with a typed line


def right_answer(command: str) -> str:
    """Return the answer to a command, in the task's words."""
    word, *numbers = command.split()
    if word == "isprime":
        return primes.sentence(int(numbers[0]))
    return f"gcd for {' '.join(numbers)} is {math.gcd(*map(int, numbers))}"


def some_command(scene: Scene, worker: Role) -> str:
    """Return an ordinary command for a worker."""
    if worker is PRIME:
        return f"isprime {primes.easy(scene.random, 2)[0]}"
    factor = scene.random.randint(2, 30)
    a, b = scene.random.sample([3, 4, 5, 7, 11, 13], 2)
    return f"gcd {factor * a} {factor * b}"


def any_pairs(scene: Scene) -> list[str]:
    """Return commands for gcd with every combination of signs, with numbers of any length."""
    rng = scene.random
    commands = []
    for sign_a, sign_b in itertools.product((1, -1, 0), repeat=2):
        length = rng.randint(1, primes.DIGITS - 1)
        common = rng.randrange(2, 10**length)
        a = sign_a * common * primes.of_any_length(rng, primes.DIGITS - length)
        b = sign_b * common * primes.of_any_length(rng, primes.DIGITS - length)
        commands.append(f"gcd {a} {b}")
    return commands


def any_answer(command: str) -> str:
    """Return a pattern for the line with an answer to a command, right or wrong."""
    numbers = r"[^\n\d]+".join(re.findall(r"\d+", command))
    result = r"[^\n\d]+\d" if command.startswith("gcd") else r".*(?i:prime|composite|true|false)"
    return rf"(?m)^.*(?<!\d){numbers}(?!\d){result}.*\n"


class Bench:
    """Some programs of the submission. The grader carries their messages and fakes the others."""

    def __init__(self, scene: Scene, roles: Sequence[Role], workers_last: bool = False) -> None:
        self.scene = scene
        self.clients = [Client(scene) for role in roles if role is CLIENT]
        self.server = Server(scene) if SERVER in roles else None
        if self.server:
            if workers_last:
                scene.note_step("connect the workers 1 s after the client")
                pass_time(1)
            self.server.connect_workers()
        self.workers = {
            word: Worker(scene, role) for word, role in WORKERS.items() if role in roles
        }

    def ask(self, command: str, client: int = 0, everywhere: bool = False) -> str:
        """Carry a command from a client to its worker; return the answer once it is back."""
        if self.clients:
            self.clients[client].submit(command)
        # The answer is fetched first, since some servers wait for it only briefly.
        worker = self.workers.get(command.split()[0])
        answer = worker.ask(command) if worker else right_answer(command)
        if self.server:
            self.server.submit(command)
            self.server.worker_inputs.expect(command)
            self.server.pass_on(answer)
            confirmation = self.server.confirmation()
            self.scene.known(Habits).confirmation = confirmation.replace(command, "{}")
        receivers = self.clients if everywhere else self.clients[client : client + 1]
        for receiver in receivers:
            receiver.show(answer)
        return answer

    def tell(self, line: str) -> str:
        """Send a line that needs no answer; return what the workers say to it."""
        if self.server:
            self.server.submit(line)
            self.scene.trace.fault(self.server.program.lane, "no worker answers")
            self.server.confirmation()
        texts = []
        for worker in self.workers.values():
            texts += worker.tell(line)
        return "\n".join(texts)


class Together:
    """The programs connected to each other, whichever sockets and messages they agree on."""

    def __init__(self, scene: Scene, roles: Sequence[Role], workers_last: bool = False) -> None:
        self.scene = scene
        ports = [scene.new_port() for _ in range(4)]
        self.server = SERVER.listen(scene, *ports)
        # A server that reads its sockets in turn subscribes at the workers only after the first
        # command. The delay lets that subscription win against the command every time.
        delays = 0, 0, 0.04, 0
        self.relays = [
            TcpRelay(scene, port, delay=delay) for port, delay in zip(ports, delays, strict=True)
        ]
        for relay in self.relays:
            relay.lanes = ()
        workers = [role for role in WORKERS.values() if role in roles]
        clients = [CLIENT] * max(1, roles.count(CLIENT))
        order = clients + workers if workers_last else workers + clients
        programs = [self._join(role) for role in order]
        self.clients = [program for program in programs if program.role == "client"]
        self.workers = [program for program in programs if program.role != "client"]
        pass_time(JOIN_TIME)

    def _relays_of(self, role: Role) -> list[TcpRelay]:
        return self.relays[:2] if role is CLIENT else self.relays[2:]

    def _join(self, role: Role) -> Program:
        relays = self._relays_of(role)

        def connections() -> int:
            return sum(relay.connections for relay in relays)

        before = connections()
        program = role.start(self.scene, *(relay.port for relay in relays))
        expected = f"{program.title} connects to the server"
        wait(lambda: connections() > before, program, expected=expected)
        return program

    def add_client(self) -> None:
        """Start one more client."""
        self.clients.append(self._join(CLIENT))
        pass_time(JOIN_TIME)

    def ask(self, command: str, client: int = 0, everywhere: bool = False, nudge: str = "") -> str:
        """Type a command, and `nudge` while the answer is due; return the line with the answer."""
        asking = self.clients[client]
        receivers = self.clients if everywhere else [asking]
        screens = [Screen(receiver, nudge, 0.8) for receiver in receivers]
        self.scene.note_step(f"type in the {asking.lane}: {command}")
        asking.type(command)
        answers = [self._answer(screen, command) for screen in screens]
        return answers[0]

    def sent_to(self, role: Role) -> int:
        """Return how many bytes the server has sent to the clients, or else to the workers."""
        size = 0
        for relay in self._relays_of(role):
            size += sum(len(reply) for _, reply in relay.exchanges())
        return size

    def pattern(self, command: str) -> str:
        """Return a pattern for the line in which a client prints the answer to a command."""
        return any_answer(command)

    def _answer(self, screen: Screen, command: str) -> str:
        expected = f"the {screen.client.lane} prints an answer to `{command}`"
        programs = screen.client, self.server, *self.workers
        pattern = self.pattern(command)
        wait(lambda: screen.find(pattern), *programs, idle=POLL_TIME, expected=expected)
        wanted = right_answer(command)

        def candidates() -> list[str]:
            return [line.strip("> \n") for line in re.findall(pattern, screen.text)]

        def is_complete() -> bool:
            return wanted in candidates() or screen.client.awaits_input()

        # The first such line may only announce the command, as in "sent gcd 4 6 to port 5555".
        wait(is_complete, screen.client, timeout=_LINE_TIME)
        return wanted if wanted in candidates() else candidates()[-1]

    def tell(self, line: str) -> str:
        """Type a line that needs no answer; return what the client prints."""
        client = self.clients[0]
        screen = Screen(client)
        self.scene.note_step(f"type in the {client.lane}: {line}")
        client.type(line)
        wait(client.awaits_input, client, timeout=_LINE_TIME, every=0.01)
        return screen.text.replace(line, "")


def working(scene: Scene, *roles: Role) -> list[Role]:
    """Return those of the roles that the gate has seen at work; all, if it has seen none."""
    together = scene.known(Habits).together
    return [role for role in roles if role.works(scene) or role.name in together] or list(roles)


def workers_to_judge(scene: Scene) -> list[Role]:
    """Return the `working` ones for a check of both workers, whose pass then does not say "ok"."""
    workers = working(scene, PRIME, GCD)
    for worker in WORKERS.values():
        if worker not in workers and worker.name in scene.command_lines:
            script = scene.scripts.get(worker.name, f"{worker.name}.py")
            scene.remark(
                f"{script} does not answer yet, so the checks of both workers leave it out."
            )
            scene._is_excused = True
    return workers


def system(scene: Scene, *roles: Role, workers_last: bool = False) -> Bench | Together:
    """Start the programs that a check is about: alone, unless they need their own partners."""
    together = scene.known(Habits).together
    work_alone = all(role.works(scene) for role in roles)
    work_together = all(role.name in together for role in roles)
    if work_alone or not work_together:
        return Bench(scene, roles, workers_last)
    if PRIME not in roles and GCD not in roles:
        roles += tuple(working(scene, PRIME, GCD))
    return Together(scene, roles, workers_last)
