"""Each name and parameter of a module that is imitated is imitated, refused, or known to be real.

If a new Python fails here, read what it has added. Then imitate that in
labtools/simulation/world/modules, refuse it there, or list it below if it is harmless.
"""

import asyncio
import importlib
import inspect
import multiprocessing.queues
import multiprocessing.synchronize
from inspect import Parameter
from types import ModuleType, SimpleNamespace

import pytest

from labtools.simulation.world.modules import overlays
from labtools.simulation.world.modules.importer import Importer
from tests.simulation.simulated import started

pytestmark = pytest.mark.linux  # Other systems have further names.

# What a program gets as it is. It only computes, or the guard of world.py sees what it does.
REAL = {
    "atexit": "unregister",
    "concurrent.futures._base.DoneAndNotDoneFutures": "count index",
    "concurrent.futures._base": "islice",
    "datetime.date": """
        ctime fromisocalendar fromisoformat fromordinal fromtimestamp isocalendar isoformat
        isoweekday replace strftime strptime timetuple toordinal weekday
    """,
    "datetime.datetime": """
        astimezone combine ctime date dst fromisocalendar fromisoformat fromordinal fromtimestamp
        isocalendar isoformat isoweekday replace strftime strptime time timestamp timetuple timetz
        toordinal tzname utcfromtimestamp utcoffset utctimetuple weekday
    """,
    "datetime": "time timedelta timezone tzinfo",
    "fcntl": "lockf",
    "importlib": "invalidate_caches reload",
    "io": """
        BufferedIOBase BufferedRWPair BufferedRandom BufferedReader BufferedWriter BytesIO FileIO
        IOBase IncrementalNewlineDecoder RawIOBase Reader StringIO TextIOBase TextIOWrapper Writer
        open_code text_encoding
    """,
    "os": """
        DirEntry PathLike WCOREDUMP WEXITSTATUS WIFCONTINUED WIFEXITED WIFSIGNALED WIFSTOPPED
        WSTOPSIG WTERMSIG access chdir chmod chown chroot close closerange confstr copy_file_range
        ctermid device_encoding dup execl execle execlp execlpe execv execve execvp execvpe fchdir
        fchmod fchown fork fpathconf fsdecode fsencode fspath fstat fstatvfs ftruncate fwalk
        get_blocking get_exec_path get_inheritable get_terminal_size getcwd getcwdb getegid getenvb
        geteuid getgid getgrouplist getgroups getloadavg getlogin getpgid getpgrp getppid
        getpriority getresgid getresuid getsid getuid getxattr initgroups isatty kill killpg lchown
        link listdir listxattr lockf lseek lstat major makedev makedirs memfd_create minor mkdir
        mknod nice pathconf popen posix_fadvise posix_fallocate posix_spawn posix_spawnp pread
        preadv putenv pwrite pwritev readlink readv remove removedirs removexattr rename renames
        replace rmdir scandir sched_get_priority_max sched_get_priority_min sched_getaffinity
        sched_getparam sched_getscheduler sched_param sched_rr_get_interval sched_setaffinity
        sched_setparam sched_setscheduler sched_yield sendfile set_blocking set_inheritable setegid
        seteuid setgid setgroups setpgid setpgrp setpriority setregid setresgid setresuid setreuid
        setsid setuid setxattr spawnl spawnle spawnlp spawnlpe spawnv spawnve spawnvp spawnvpe
        splice stat stat_result statvfs statvfs_result statx statx_result strerror symlink sysconf
        system tcgetpgrp tcsetpgrp terminal_size times_result truncate ttyname umask uname
        uname_result unlink unsetenv utime wait wait3 wait4 waitid waitid_result waitpid
        waitstatus_to_exitcode walk writev
    """,
    "signal": "Handlers Signals default_int_handler getsignal strsignal",
    "socket": """
        AddressFamily SocketKind htonl htons inet_aton inet_ntoa inet_ntop inet_pton ntohl ntohs
    """,
    "sqlite3": """
        Binary Blob Cursor Date DateFromTicks PrepareProtocol Row Time TimeFromTicks Timestamp
        TimestampFromTicks adapt complete_statement enable_callback_tracebacks register_adapter
        register_converter
    """,
    "sqlite3.Connection": """
        backup blobopen close create_aggregate create_collation create_function
        create_window_function deserialize enable_load_extension getconfig getlimit interrupt
        iterdump load_extension serialize set_authorizer set_progress_handler set_trace_callback
        setconfig setlimit
    """,
    "sys": """
        addaudithook audit breakpointhook call_tracing displayhook exc_info excepthook exception
        exit get_coroutine_origin_tracking_depth get_int_max_str_digits get_lazy_imports
        get_lazy_imports_filter getallocatedblocks getdefaultencoding getdlopenflags
        getfilesystemencodeerrors getfilesystemencoding getprofile getrecursionlimit getrefcount
        getsizeof getswitchinterval gettrace getunicodeinternedsize intern is_finalizing
        is_remote_debug_enabled is_stack_trampoline_active set_asyncgen_hooks set_int_max_str_digits
        setdlopenflags setprofile settrace unraisablehook
    """,
    "time": """
        clock_getres clock_settime clock_settime_ns get_clock_info mktime pthread_getcpuclockid
        strptime struct_time tzset
    """,
    "uuid": "Enum SafeUUID UUID bytes_ int_",
}
# All of these only compute, from their arguments or from the simulated entropy.
ALL_REAL = {"builtins", "random.Random", "random.SystemRandom"}
# What an imitation takes in `**options`, to pass it on or to ignore it.
UNNAMED = {
    "asyncio.streams.open_connection": "limit",
    "asyncio.streams.start_server": "limit",
    "builtins.open": "buffering encoding errors newline closefd opener",
    "concurrent.futures.Future.exception": "timeout",
    "concurrent.futures.Future.result": "timeout",
    "datetime.date": "year month day",
    "datetime.datetime": "year month day hour minute second microsecond tzinfo fold",
    "io.open": "buffering encoding errors newline closefd opener",
    "os.fdopen": "mode buffering encoding",
    "os.open": "path flags mode dir_fd",
    "socket.create_server": "family backlog reuse_port dualstack_ipv6",
    "socket.getaddrinfo": "family type proto flags",
    "sys.set_coroutine_origin_tracking_depth": "depth",
}


class Refusal(Exception):
    pass


def refuse(action):
    raise Refusal(action)


def is_refused(thing):
    return isinstance(thing, overlays._Guarded | overlays._Refused)


def instances_have_or_refuse(kind, name):
    if name in overlays._attributes_of(kind):
        return True
    try:
        kind.__getattr__(None, name)
    except Refusal:
        return True
    except AttributeError:
        return False


def public_names(thing):
    names = getattr(thing, "__all__", dir(thing))
    return [name for name in names if not name.startswith("_")]


def parameters_of(function):
    """Return none for a function in C that does not tell them."""
    try:
        return list(inspect.signature(function).parameters.values())
    except ValueError:
        return []


def parameter_gaps(title, real, ours):
    own = parameters_of(ours)
    kinds = {parameter.kind for parameter in own}
    keywords = {each.name for each in own if each.kind is not Parameter.POSITIONAL_ONLY}
    places = [each for each in own if each.kind <= Parameter.POSITIONAL_OR_KEYWORD]
    for place, parameter in enumerate(parameters_of(real)):
        is_taken = False
        if parameter.kind is Parameter.POSITIONAL_ONLY or parameter.name == "self":
            is_named = place < len(places) or Parameter.VAR_POSITIONAL in kinds
        elif parameter.kind in (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD):
            is_named = parameter.kind in kinds
        else:
            is_named = parameter.name in keywords
            is_taken = Parameter.VAR_KEYWORD in kinds
        is_listed = parameter.name in UNNAMED.get(title, "").split()
        if not is_named and not (is_taken and is_listed):
            yield f"{title} {'ignores' if is_taken else 'lacks'} the parameter {parameter.name}"


def gaps(title, real, ours):
    """Yield what the imitation of a module, a class or a function lacks."""
    if callable(real):
        yield from parameter_gaps(title, real, ours)
    if not isinstance(real, type | ModuleType):
        return
    for name in public_names(real):
        if hasattr(ours, name):
            yield from member_gaps(title, name, getattr(real, name), getattr(ours, name))
        elif not isinstance(ours, type) or not instances_have_or_refuse(ours, name):
            yield f"{title}.{name} is missing"


def member_gaps(owner, name, real, ours):
    title = f"{owner}.{name}"
    # Such a module, like `sys.monitoring`, is reached without an import.
    is_submodule = getattr(real, "__name__", "") == title and not hasattr(real, "__file__")
    is_exception = isinstance(real, type) and issubclass(real, BaseException)
    if is_refused(ours) or is_exception or not (callable(real) or is_submodule):
        return
    is_bound_to_subclass = isinstance(getattr(ours, "__self__", None), type)
    if ours is real or (is_bound_to_subclass and inspect.isbuiltin(ours)):
        if owner not in ALL_REAL and name not in REAL.get(owner, "").split():
            yield f"{title} is the real one"
    elif owner == "multiprocessing" and name != "cpu_count":  # Its functions return such objects.
        kind = vars(multiprocessing.queues).get(name) or vars(multiprocessing.synchronize)[name]
        yield from parameter_gaps(title, real, ours)
        yield from (gap for gap in gaps(title, kind, ours) if not gap.endswith(" ctx"))
    elif not is_submodule:
        yield from gaps(title, real, ours)


@pytest.fixture
def imitated(script, monkeypatch):
    """Return a process's modules of the standard library that are not just run again, by name."""
    modules = {}
    with started(*script("import time; time.sleep(9)")) as (world, process, _):
        importer = Importer(process)
        names = {"asyncio.unix_events", "builtins", "sys", *importer._simulated} - {"_asyncio"}

        def load_all():
            importer.load("asyncio")
            for name in sorted(names):
                if not name.startswith("grpc"):
                    modules[name] = importer.load(name)

        process.spawn("loader", load_all)
        world.scheduler.run(1)
    thread = SimpleNamespace(process=SimpleNamespace(refuse=refuse))
    monkeypatch.setattr(overlays, "running", lambda: thread)
    assert "uuid" in modules  # the last one
    return modules


def test_all_names_and_parameters_are_imitated_or_refused_or_listed(imitated):
    found = []
    for name, ours in imitated.items():
        found += gaps(name, importlib.import_module(name), ours)
    assert not found, "\n".join(found)


def test_the_event_loop_leaves_no_method_abstract(imitated):
    loop = imitated["asyncio.unix_events"].EventLoop
    methods = {name: getattr(loop, name) for name in public_names(asyncio.AbstractEventLoop)}
    titles = [method.__qualname__ for method in methods.values()]
    assert [title for title in titles if title.startswith("AbstractEventLoop.")] == []


def test_what_a_later_python_adds_is_noticed(imitated, monkeypatch):
    class Timer:
        def __init__(self, interval, function, *, repeats=False): ...

    real = ModuleType("threading")
    vars(real).update(Timer=Timer, spawn=print, wait_all=print)
    ours = ModuleType("threading")
    vars(ours).update(Timer=imitated["threading"].Timer, spawn=print)
    assert list(gaps("threading", real, ours)) == [
        "threading.Timer lacks the parameter repeats",
        "threading.spawn is the real one",
        "threading.wait_all is missing",
    ]
