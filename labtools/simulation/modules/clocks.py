"""The modules `time` and `datetime`. To read a clock takes no time."""

import datetime
import time
from collections.abc import Callable
from types import ModuleType
from typing import Any

from greenlet import getcurrent

from labtools.simulation.modules.overlays import changed

_EPOCH = 1_800_000_000.0  # time.time() at the start of each run
_UPTIME = 10_000.0  # time.monotonic() then; programs count on it being far from 0


# Programs that poll call these all the time, so they spare a call of `scheduler.running`.
_carrier: Callable[[], Any] = getcurrent


def _time() -> float:
    return _EPOCH + _carrier().task.scheduler.now


def _monotonic() -> float:
    return _UPTIME + _carrier().task.scheduler.now


def _sleep(seconds: float) -> None:
    if not seconds >= 0:
        raise ValueError("sleep length must be non-negative")
    _carrier().task.wait(seconds)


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
    # logging keeps these two in a class, where a function would become a method.
    "gmtime": staticmethod(lambda seconds=None: time.gmtime(_or_now(seconds))),
    "localtime": staticmethod(lambda seconds=None: time.localtime(_or_now(seconds))),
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
        return cls.now(datetime.timezone.utc).replace(tzinfo=None)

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
