"""The locks, conditions and events of `threading`. They serve their waiters in turn."""

import threading
from collections.abc import Callable
from threading import TIMEOUT_MAX, BrokenBarrierError
from typing import Any, NoReturn

from labtools.simulation.world.modules.overlays import Identified, stands_for
from labtools.simulation.world.scheduler import Task, Waiters, running, running_or_none


def _check_timeout(blocking: bool, timeout: float) -> None:
    if timeout < 0 or not blocking:
        raise ValueError("a timeout must be positive, and needs a blocking call")
    if timeout > TIMEOUT_MAX:
        raise OverflowError("timeout value is too large")


class _Mutex(Identified):
    """What Lock and RLock have in common."""

    wanted = "a lock"
    is_certain = True

    def __init__(self) -> None:
        # All processes of a program create their first locks in the same order.
        creator = running_or_none()
        self._number = creator.process.next_number("lock") if creator else 0
        self._owner: Task | None = None
        self.taken = 0.0
        self._depth = 0
        self._waiters = Waiters()

    def _take(self, task: Task, blocking: bool, timeout: float) -> bool:
        if self._owner is None:
            self._owner = task
        elif not blocking or not self._waiters.wait(None if timeout == -1 else timeout, self):
            return False
        self.taken = task.scheduler.now
        self._depth = 1
        task.locks.append(self._number)
        task.has_locked |= not task.printing  # The lock of a logger must not change a run.
        return True

    def holders(self) -> list[Task]:
        return [self._owner] if self._owner else []

    def __reduce__(self) -> NoReturn:
        raise TypeError("cannot pickle a lock")


@stands_for(type(threading.Lock()))
class Lock(_Mutex):
    # Any thread may release it, so if it was taken without `with`, it may be a signal.
    is_certain = False

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if timeout != -1:
            _check_timeout(blocking, timeout)
        return self._take(running(), blocking, timeout)

    def __enter__(self) -> bool:
        self._take(running(), True, -1)
        self.is_certain = True
        return True

    def release(self, *exception: object) -> None:
        if self._owner is None:
            raise RuntimeError("release unlocked lock")
        self.is_certain = False
        self._owner.locks.remove(self._number)
        self._owner = self._waiters.wake_one()

    __exit__ = release

    def locked(self) -> bool:
        return self._owner is not None


@stands_for(type(threading.RLock()))
class RLock(_Mutex):
    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if timeout != -1:
            _check_timeout(blocking, timeout)
        task = running()
        if self._owner is task:
            self._depth += 1
            return True
        return self._take(task, blocking, timeout)

    def release(self, *exception: object) -> None:
        task = running()
        if self._owner is not task:
            raise RuntimeError("cannot release un-acquired lock")
        self._depth -= 1
        if not self._depth:
            task.locks.remove(self._number)
            self._owner = self._waiters.wake_one()

    __enter__ = acquire
    __exit__ = release

    def _is_owned(self) -> bool:
        return self._owner is running()

    def locked(self) -> bool:
        return self._owner is not None


@stands_for(threading.Condition)
class Condition(Identified):
    def __init__(self, lock: Any = None) -> None:
        self._lock = RLock() if lock is None else lock
        self.acquire = self._lock.acquire
        self.release = self._lock.release
        self._waiters = Waiters()

    def __enter__(self) -> bool:
        return self._lock.__enter__()

    def __exit__(self, *exception: object) -> None:
        self._lock.__exit__(*exception)

    def locked(self) -> bool:
        return self._lock.locked()

    def wait(self, timeout: float | None = None) -> bool:
        self._require_lock("wait")
        depth = self._lock._depth if isinstance(self._lock, RLock) else 1
        for _ in range(depth):
            self.release()
        is_notified = self._waiters.wait(timeout)
        for _ in range(depth):
            self.acquire()
        return is_notified

    def wait_for[Result](
        self, predicate: Callable[[], Result], timeout: float | None = None
    ) -> Result:
        clock = running().process
        deadline = None if timeout is None else clock.now + timeout
        while not (result := predicate()):
            if deadline is not None and clock.now >= deadline:
                break
            self.wait(None if deadline is None else deadline - clock.now)
        return result

    def notify(self, n: int = 1) -> None:
        self._require_lock("notify")
        for _ in range(n):
            if not self._waiters.wake_one():
                break

    def notify_all(self) -> None:
        self._require_lock("notify")
        self._waiters.wake_all()

    notifyAll = notify_all

    def _require_lock(self, action: str) -> None:
        if isinstance(self._lock, RLock):
            is_held = self._lock._is_owned()
        else:
            is_held = not self.acquire(False)
            if not is_held:
                self.release()
        if not is_held:
            raise RuntimeError(f"cannot {action} on un-acquired lock")


@stands_for(threading.Semaphore)
class Semaphore(Identified):
    def __init__(self, value: int = 1) -> None:
        if value < 0:
            raise ValueError("semaphore initial value must be >= 0")
        self._value = value
        self._waiters = Waiters()

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> bool:
        if not blocking and timeout is not None:
            raise ValueError("can't specify timeout for non-blocking acquire")
        if self._value:
            self._value -= 1
            return True
        return blocking and self._waiters.wait(timeout)

    def release(self, n: int = 1) -> None:
        if n < 1:
            raise ValueError("n must be one or more")
        for _ in range(n):
            if not self._waiters.wake_one():
                self._value += 1

    def __enter__(self) -> bool:
        return self.acquire()

    def __exit__(self, *exception: object) -> None:
        self.release()


@stands_for(threading.BoundedSemaphore)
class BoundedSemaphore(Semaphore):
    def __init__(self, value: int = 1) -> None:
        super().__init__(value)
        self._most = value

    def release(self, n: int = 1) -> None:
        if self._value + n > self._most:
            raise ValueError("Semaphore released too many times")
        super().release(n)


@stands_for(threading.Event)
class Event(Identified):
    def __init__(self) -> None:
        self._flag = False
        self._waiters = Waiters()

    def is_set(self) -> bool:
        return self._flag

    isSet = is_set

    def set(self) -> None:
        self._flag = True
        self._waiters.wake_all()

    def clear(self) -> None:
        self._flag = False

    def wait(self, timeout: float | None = None) -> bool:
        return self._flag or self._waiters.wait(timeout)


class _Round:
    """The threads that pass a barrier together."""

    def __init__(self) -> None:
        self.arrived = 0
        self.is_broken = False
        self.over = Event()


@stands_for(threading.Barrier)
class Barrier(Identified):
    def __init__(
        self, parties: int, action: Callable[[], object] | None = None, timeout: float | None = None
    ) -> None:
        self.parties = parties
        self._action = action
        self._timeout = timeout
        self._round = _Round()

    @property
    def broken(self) -> bool:
        return self._round.is_broken

    @property
    def n_waiting(self) -> int:
        return 0 if self.broken else self._round.arrived

    def wait(self, timeout: float | None = None) -> int:
        current_round = self._round
        index = current_round.arrived
        current_round.arrived += 1
        if current_round.arrived == self.parties and not current_round.is_broken:
            self._let_pass(current_round)
        elif not current_round.over.wait(self._timeout if timeout is None else timeout):
            self.abort()
        if current_round.is_broken:
            raise BrokenBarrierError
        return index

    def _let_pass(self, full_round: _Round) -> None:
        try:
            if self._action:
                self._action()
        except BaseException:
            self.abort()
            raise
        self._round = _Round()
        full_round.over.set()

    def abort(self) -> None:
        self._round.is_broken = True
        self._round.over.set()

    def reset(self) -> None:
        self.abort()
        self._round = _Round()
