"""Coroutines and processes in virtual time: the Host on which the rules of lab 5 run."""

import functools
import inspect

from tests.lab05.sim import member, messages

SIZED = "keys", "records"  # fields of a message that may be long


class Future:
    """A result to come; `await` it."""

    def __init__(self):
        self.done = False
        self.value = None
        self.error = None
        self.then = []

    def __await__(self):
        if not self.done:
            yield self
        if self.error:
            raise self.error
        return self.value

    def finish(self, value=None, error=None):
        if not self.done:
            self.done = True
            self.value = value
            self.error = error
            for action in self.then:
                action()


def start(coroutine) -> Future:
    """Run a coroutine until it awaits something, and on whenever that comes."""
    outer = Future()

    def advance():
        try:
            awaited = coroutine.send(None)
        except StopIteration as stop:
            outer.finish(stop.value)
        except messages.Unreachable as error:
            outer.finish(error=error)
        else:
            awaited.then.append(advance)

    advance()
    return outer


class Process:
    """A process of a simulated ring, and the Host of what runs in it."""

    def __init__(self, ring, address):
        self.ring = ring
        self.address = address
        self.alive = True
        self.paused = False
        self.held = []
        self.serial = 0
        self.calls = {}
        self.rules = None
        ring.processes[address] = self
        ring.net.attach(address, lambda source, message: self.run(self.receive, message))

    def run(self, action, *args):
        """Do something now, or when the process is no longer paused, or never if it is dead."""
        if self.paused:
            self.held.append((action, *args))
        elif self.alive:
            self.ring.active = self
            action(*args)

    def resume(self):
        self.paused = False
        held, self.held = self.held, []
        for action, *args in held:
            self.run(action, *args)

    def kill(self):
        self.alive = False
        self.ring.lost(self)
        self.ring.net.detach(self.address)
        for other in self.ring.processes.values():
            for number, (target, _) in list(other.calls.items()):
                if target == self.address:
                    self.ring.sim.after(0.001, functools.partial(other.run, other.fail, number))

    def claim(self):
        """Return what decides which keys this process may serve, or None for no node's."""
        if self.alive and isinstance(self.rules, member.Member):
            place = self.rules.place
            if place.is_member() and not place.leaving:
                return place.id, place.served_after, place.lease_start
        return None

    # what the rules ask for

    def now(self):
        return self.ring.sim.now

    def draw(self, low, high):
        return self.ring.sim.random.randint(low, high)

    def draw_identity(self):
        return 1 + self.ring.sim.random.getrandbits(62)

    def sleep(self, seconds):
        future = Future()
        self.ring.sim.after(seconds, lambda: self.run(future.finish))
        return future

    def reconnect(self, address):
        self.ring.stale.pop((self.address, address), None)

    async def can_connect(self, address, timeout):
        target = self.ring.processes.get(self.ring.detours.get((self.address, address), address))
        is_linked = target and self.ring.net.connects(self.address, target.address)
        is_open = is_linked and target.alive and target.address not in self.ring.firewalled
        await self.sleep(0.001 if is_open or self.ring.rejects else timeout)
        return is_open

    def call(self, address, method, request, timeout):
        name, address = address, self.ring.target_of(self.address, address)
        self.serial += 1
        number = self.serial
        future = Future()
        # As in runtime.py, a connection on which a call has failed is replaced.
        future.then.append(lambda: future.error and self.reconnect(name))
        self.calls[number] = address, future
        target = self.ring.processes.get(address)
        is_alive = target and target.alive
        is_linked = self.ring.net.connects(self.address, address)
        is_rejected = self.ring.rejects and not (is_alive and is_linked)
        if is_rejected or address in self.ring.firewalled:  # All these refusals look the same.
            self.ring.sim.after(0.001, lambda: self.run(self.fail, number))
        elif is_alive:
            self.send(address, ("request", self.address, number, method, request))
        elif is_linked:  # else no refusal comes, either
            fail = functools.partial(self.fail, number, messages.Refused())
            self.ring.sim.after(0.001, lambda: self.run(fail))

        def expire():
            if number in self.calls:
                self.run(self.fail, number)

        self.ring.sim.after(timeout, expire)
        return future

    def send(self, target, message):
        """Send a message, which takes the longer the more it carries."""
        delay = self.ring.delay_of_each
        if delay:
            delay *= sum(len(getattr(message[-1], name, ())) for name in SIZED)
        self.ring.net.send(self.address, target, message, delay)

    def fail(self, number, error=None):
        if number in self.calls:
            _, future = self.calls.pop(number)
            future.finish(error=error or messages.Unreachable())

    async def gather(self, *awaitables):
        async def wait(awaitable):
            return await awaitable

        futures = [start(wait(awaitable)) for awaitable in awaitables]
        return [await future for future in futures]

    def spawn(self, awaitable):
        self.ring.spawned.append(awaitable)
        self.ring.sim.after(0, lambda: self.run(start, awaitable))

    def share(self, work):
        result = Future()

        async def run():
            result.finish(await work)

        runner = run()
        self.ring.spawned += [runner, work]
        self.ring.sim.after(self.ring.turn, lambda: self.run(start, runner))
        return result

    def joined(self, id, view):
        pass

    # the wire

    def receive(self, message):
        what, *rest = message
        if what == "reply":
            number, value = rest
            if number in self.calls:
                _, future = self.calls.pop(number)
                future.finish(value)
        elif what == "refusal":
            self.fail(*rest, messages.Refused())
        else:
            start(self.answer(*rest))

    async def answer(self, source, number, method, request):
        arguments = request if method == "operate" else (request,)
        try:
            value = getattr(self.rules, method)(*arguments)
            if inspect.isawaitable(value):
                value = await value
        except messages.WrongRing:
            self.send(source, ("refusal", number))
            return
        self.send(source, ("reply", number, value))
