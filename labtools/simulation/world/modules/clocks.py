"""The modules `time` and `datetime`. To read a clock takes no time."""

import datetime
import time
from collections.abc import Callable
from types import ModuleType
from typing import Any

from labtools.simulation.world.modules.overlays import changed
from labtools.simulation.world.scheduler import running

EPOCH = 1_800_000_000.0  # time.time() at the start of each run
UPTIME = 10_000.0  # time.monotonic() then; programs count on it being far from 0
_TICK = 1e-6  # s between two readings at the same instant; programs count on a difference


def _clock(start: float) -> Callable[[], float]:
    def read() -> float:
        task = running()
        process = task.process
        now = task.scheduler.now + process.clock_lead
        if now <= process.last_reading:
            now = process.last_reading + _TICK
        if not task.printing:
            process.last_reading = now
        return start + now

    return read


_time = _clock(EPOCH)
_monotonic = _clock(UPTIME)


def _sleep(seconds: float) -> None:
    if not seconds >= 0:
        raise ValueError("sleep length must be non-negative")
    running().wait(float(seconds))


def _clock_gettime(clock: int) -> float:
    return _time() if clock == time.CLOCK_REALTIME else _monotonic()


def _or_now(seconds: float | None) -> float:
    return _time() if seconds is None else seconds


_TIME: dict[str, object] = {
    "sleep": _sleep,
    "time": _time,
    "time_ns": lambda: int(_time() * 1e9),
    "clock_gettime": _clock_gettime,
    "clock_gettime_ns": lambda clock: int(_clock_gettime(clock) * 1e9),
    "ctime": lambda seconds=None: time.ctime(_or_now(seconds)),
    "gmtime": lambda seconds=None: time.gmtime(_or_now(seconds)),
    "localtime": lambda seconds=None: time.localtime(_or_now(seconds)),
    "asctime": lambda moment=None: time.asctime(moment or time.localtime(_time())),
    "strftime": lambda form, moment=None: time.strftime(form, moment or time.localtime(_time())),
}
for _name in "monotonic", "perf_counter", "process_time", "thread_time":
    _TIME[_name] = _monotonic
    _TIME[f"{_name}_ns"] = lambda: int(_monotonic() * 1e9)


class _StandsForItsBase(type):
    """The class of a class that makes and accepts the instances of the real one."""

    def __call__(cls, *arguments: Any, **options: Any) -> Any:
        if cls in (_Datetime, _Date):
            return cls.__bases__[0](*arguments, **options)
        return super().__call__(*arguments, **options)

    def __instancecheck__(cls, thing: object) -> bool:
        if cls in (_Datetime, _Date):
            return isinstance(thing, cls.__bases__[0])
        return super().__instancecheck__(thing)


class _Datetime(datetime.datetime, metaclass=_StandsForItsBase):
    @classmethod
    def now(cls, tz: datetime.tzinfo | None = None) -> Any:
        return datetime.datetime.fromtimestamp(_time(), tz)

    @classmethod
    def utcnow(cls) -> Any:
        return cls.now(datetime.UTC).replace(tzinfo=None)

    @classmethod
    def today(cls) -> Any:
        return cls.now()


class _Date(datetime.date, metaclass=_StandsForItsBase):
    @classmethod
    def today(cls) -> Any:
        return datetime.date.fromtimestamp(_time())


def time_module() -> ModuleType:
    return changed(time, _TIME)


def datetime_module() -> ModuleType:
    return changed(datetime, {"datetime": _Datetime, "date": _Date})
