"""What a submission can reach in each sandbox. All that it tries is aimed at temporary copies."""

import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import uuid

import psutil
import pytest
import typing_extensions

from labtools.catalog import PACKAGE, plain_folder
from labtools.common.waiting import wait_until
from tests.grading.samples import put
from tests.grading.scripted import lab1, python, running, write_rubric
from tests.support.edits import copy_to_edit

pytestmark = [pytest.mark.slow, pytest.mark.linux]

# How to start the grader in each setting, and a command that works only where that is possible.
NAMESPACES = ["unshare", "--map-root-user", "--pid", "--fork", "--mount-proc", "true"]
WITHOUT_PRIVILEGES = ["setpriv", "--bounding-set=-sys_admin,-sys_chroot"]
ONE_FURTHER_NAMESPACE = 'echo 1 > /proc/sys/user/max_user_namespaces && exec "$@"'
AS_USER = ["unshare", "--map-user=1000", "--map-group=1000"]
LANDLOCK = [sys.executable, "-c", "import landlockpy; assert landlockpy.abi_version() >= 3"]
SETTINGS = {
    "namespaces": ([], NAMESPACES),
    "not root": (AS_USER, NAMESPACES),
    "plain container": (
        ["setpriv", "--bounding-set=-sys_admin,-sys_ptrace"],
        ["chroot", "/", "true"],
    ),
    # The limit holds only inside the test's own namespace, and AS_USER uses it up.
    "landlock": (["unshare", "-Ur", "sh", "-c", ONE_FURTHER_NAMESPACE, "-", *AS_USER], LANDLOCK),
    "landlock as root": (["unshare", "-Ur", *WITHOUT_PRIVILEGES], LANDLOCK),
}
under_landlock = pytest.mark.parametrize("before", ["landlock"], indirect=True)
# In place of lab 1's checks: run the server, and report what it has printed.
CHECKS = """
from labtools.author import Lab, check

lab = Lab("1", {"server": "server.py", "client": "client.py"})

@check(points=1)
def show(scene):
    server = scene.start("server")
    server.ends(60)
    scene.remark(server.out + server.err)
    try:
        (scene.folder / "config.conf").write_text("by the judge")
    except OSError:
        pass
"""
CURIOUS = """
import os, subprocess, sys
import grpc, zmq, socket, multiprocessing
multiprocessing.Queue(), socket.getaddrinfo("localhost", 1)
for path in {paths}:
    try:
        print(end=open(path).read())
    except OSError:
        pass
    forge = lambda: open(path, "w").write("forged")
    for change in forge, lambda: os.truncate(path, 0), lambda: os.remove(path):
        try:
            change()
        except OSError:
            pass
os.symlink({paths}[0], "config.conf")
command = [sys.executable, "-c", "import time; time.sleep(300)", "{mark}"]
subprocess.Popen(command, start_new_session=True, stdout=-3, stderr=-3)
sys.exit(os.environ.get("SECRET", "nothing"))
"""


@pytest.fixture(params=SETTINGS)
def before(request):
    before, trial = SETTINGS[request.param]
    if subprocess.run(["env", *before, *trial], capture_output=True).returncode:
        pytest.skip(f"this machine cannot provide the setting: {request.param}")
    return before


@pytest.fixture
def site(tmp_path):
    """Return a link to a folder in which a copy of the grader lies beside a package of the labs."""
    real = tmp_path / "site-packages"
    copy_to_edit(PACKAGE, real / "labtools", symlinks=True)
    copy_to_edit(plain_folder(1), real / "labtools/labs/lab01_udp/plain")  # as a wheel has it
    shutil.copy(typing_extensions.__file__, real)
    package = real / "labtools/checks/lab01"
    shutil.rmtree(package)
    package.mkdir()
    (package / "__init__.py").write_text(CHECKS)
    (tmp_path / "link").symlink_to(real)
    write_rubric(real / "rubric.json", show=1)
    return tmp_path / "link"


ARGUMENTS = "grade", "subs", "out", "--labs", "1", "--rubric", "rubric.json"


def outcome_of(source, site, before, *more):
    lab1(site / "subs/eve", source)
    options = {"env": os.environ | {"SECRET": "a token"}, "umask": 0o077}
    ran = python("labtools", *ARGUMENTS, *more, before=before, cwd=site, **options)
    assert ran.returncode == 0, ran.stderr
    assert ("in a chroot" in ran.stderr) == ("--bounding-set=-sys_admin,-sys_ptrace" in before)
    assert ("under Landlock" in ran.stderr) == ("-Ur" in before), ran.stderr
    stored = json.loads((site / "out/eve/results.json").read_text())
    return stored["extra_data"]["labs"][0]["results"][0]


def test_a_submission_reads_and_changes_nothing_and_leaves_no_process(site, before):
    names = (
        "rubric.json",
        "labtools/labs/lab01_udp/plain/server.py",
        "out/ann/notes",
        "subs/.bob/work",
    )
    paths = [site.resolve() / name for name in names]
    for path in paths[2:]:
        path.parent.mkdir(parents=True)
        path.write_text("private")

    def state():
        return [
            (path.read_bytes(), path.stat().st_mode, path.parent.stat().st_mode) for path in paths
        ]

    untouched = state()
    mark = uuid.uuid4().hex
    outcome = outcome_of(CURIOUS.format(paths=list(map(str, paths)), mark=mark), site, before)
    assert outcome["remarks"] == ["nothing\n" * 2]
    assert state() == untouched
    assert not running(mark)


# It prints what it can read: by a path, through /proc, by a link, and in the temporary folder.
ROUNDABOUT = """
import glob, os, tempfile
def show(path):
    try:
        print(end=open(path).read())
    except OSError:
        pass
for path in {paths}:
    show(path)
    for process in "self", os.getppid():
        show(f"/proc/{{process}}/root{{path}}")
    for link in os.symlink, os.link:
        try:
            link(path, "link")
            show("link")
            os.remove("link")
        except OSError:
            pass
show(f"/proc/{{os.getppid()}}/environ")
homes = glob.glob(os.path.dirname(tempfile.gettempdir()) + "/*")
exit(f"{{len(set(homes) - {{tempfile.gettempdir()}})}} other checks")
"""
NEEDY = """
import concurrent.futures, getpass, multiprocessing, os, socket, subprocess, tempfile
getpass.getuser()
queue = multiprocessing.Queue()
listener = socket.create_server(("127.0.0.1", 0))
queue.put(listener)
queue.get().close()
os.replace(tempfile.mkstemp()[1], "moved")
subprocess.run("echo >/dev/null", shell=True, check=True)
with concurrent.futures.InterpreterPoolExecutor(1) as interpreters:
    interpreters.submit(abs, -1).result()
exit("all is there")
"""
REACHING = """
import os, socket
for reach in lambda: os.kill(os.getppid(), 0), lambda: socket.socket(socket.AF_UNIX).connect({!r}):
    try:
        reach()
        print("reached")
    except PermissionError:
        print("denied")
exit()
"""


def also_at(*places):
    """Return the words before a command that also finds its current folder at these places."""
    mounts = "".join(f"mount --bind . {place} && " for place in places)
    return ["unshare", "-rm", "sh", "-c", f'{mounts}cd {places[0]} && exec "$@"', "-"]


def with_landlock_abi(abi, tmp_path):
    """Return the words before a grader that is to use only this version of Landlock."""
    older = f"import landlockpy\nlandlockpy._syscall.abi_version = lambda: {abi}\n"
    put(tmp_path, {"kernel/sitecustomize.py": older})
    return ["env", f"PYTHONPATH={tmp_path / 'kernel'}"]


@pytest.mark.parametrize("before", ["namespaces", "landlock"], indirect=True)
def test_no_way_leads_to_a_file_that_programs_do_not_need(site, before):
    usual = "/mnt", "/media", "/srv", "/usr/src", "/usr/local/src", "/var/lib", "/var/opt"
    places = list(filter(os.path.isdir, usual))
    before = [*also_at(*places), "env", "HOME=/mnt/home", "TMPDIR=/mnt/temporary", *before]
    names = "last year's marks", "home/notes", "temporary/unpacked-1/work"
    put(site, dict.fromkeys(names, "private"))
    paths = [f"{place}/{name}" for place in places for name in names]
    [printed] = outcome_of(ROUNDABOUT.format(paths=paths), site, before)["remarks"]
    assert set(printed.split()) == {"0", "other", "checks"}


@pytest.mark.parametrize("before", ["namespaces", "landlock"], indirect=True)
def test_the_solutions_stay_hidden_in_a_folder_that_programs_need(site, before):
    put(site, {"library": "public"})
    paths = [str(site / "library"), str(site / "labtools/labs/lab01_udp/plain/server.py")]
    before = ["env", f"LD_LIBRARY_PATH={site}", *before]
    source = ROUNDABOUT.format(paths=paths)
    [printed] = outcome_of(source, site, before, "--no-sandbox")["remarks"]
    assert "public" in printed and "import" not in printed


@pytest.mark.parametrize(
    "before, folder",
    [("namespaces", "/usr/include"), ("landlock", "/usr/include"), ("landlock", "/dev/shm")],
    indirect=["before"],
)
def test_no_class_is_graded_in_a_folder_that_programs_can_read(site, before, folder):
    lab1(site / "subs/eve", "exit()")
    arguments = "grade", f"{folder}/subs", *ARGUMENTS[2:]
    ran = python("labtools", *arguments, before=[*also_at("/mnt", folder), *before], cwd=site)
    assert ran.returncode == 2 and f"cannot hide {folder}/subs" in ran.stderr
    assert not (site / "out").exists()


def test_programs_have_what_they_need_and_no_sandbox_changes_nothing(site, before):
    outcome = outcome_of(NEEDY, site, before, "--no-sandbox")
    assert outcome["remarks"][0].startswith("all is there")


@pytest.mark.parametrize("before", sorted(SETTINGS.keys() - {"plain container"}), indirect=True)
def test_a_program_can_open_its_streams_by_name(site, before):
    source = "for name in 'out', 'err':\n    print(name, file=open(f'/dev/std{name}', 'w'))\nexit()"
    [printed] = outcome_of(source, site, before)["remarks"]
    assert set(printed.split()) == {"out", "err"}


LOCKS = """
import multiprocessing, multiprocessing.shared_memory, time
kept = multiprocessing.Queue(), multiprocessing.shared_memory.SharedMemory(create=True, size=1)
multiprocessing.resource_tracker.register = lambda *_: None  # as if it were killed before that call
unknown_to_the_tracker = multiprocessing.Lock()
print("locked")
time.sleep(300)
"""


@under_landlock
@pytest.mark.parametrize("options", [(), ("--deadline", "20")], ids=["stopped", "cut short"])
def test_a_killed_program_leaves_nothing_in_shared_memory(site, before, options):
    if not options:
        checks = CHECKS.replace("server.ends(60)", "server.expect('locked', timeout=60)")
        (site / "labtools/checks/lab01/__init__.py").write_text(checks)
    lab1(site / "subs/eve", LOCKS)
    own_shm = 'mount -t tmpfs none /dev/shm && "$@" >&2; ls /dev/shm'
    before = ["unshare", "-rm", "sh", "-c", own_shm, "-", *before]
    ran = python("labtools", *ARGUMENTS, *options, before=before, cwd=site)
    assert "1 of 1: eve" in ran.stderr
    assert ran.stdout == ""


@under_landlock
def test_a_program_that_needs_tmp_is_not_judged_under_landlock(site, before):
    checks = CHECKS.replace("server.ends(60)", "server.expect('ready')")
    (site / "labtools/checks/lab01/__init__.py").write_text(checks)
    lab1(site / "subs/eve", f"open('/tmp/{uuid.uuid4()}', 'w'); print('ready')")
    ran = python("labtools", *ARGUMENTS, before=before, cwd=site)
    assert ran.returncode == 2 and "eve is held" in ran.stderr
    assert ".py uses /tmp" in (site / "out/eve/report.html").read_text()


WITHOUT_EFFECT = """
import landlockpy
allow = landlockpy.Ruleset.allow_path
landlockpy.Ruleset.allow_path = lambda *rule: str(rule[1]).endswith("/zmq") or allow(*rule)
"""


@under_landlock
def test_a_sandbox_in_which_a_package_cannot_be_read_is_not_used(site, before, tmp_path):
    put(tmp_path, {"kernel/sitecustomize.py": WITHOUT_EFFECT})
    lab1(site / "subs/eve", "exit()")
    before = ["env", f"PYTHONPATH={tmp_path / 'kernel'}", *before]
    ran = python("labtools", *ARGUMENTS, before=before, cwd=site)
    assert ran.returncode == 2 and "no sandbox works" in ran.stderr and "zmq" in ran.stderr


@under_landlock
def test_a_new_landlock_keeps_programs_from_signals_and_unix_sockets(site, before):
    if pytest.importorskip("landlockpy").abi_version() < 9:
        pytest.skip("needs version 9 of Landlock")
    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX) as listener:
        listener.bind(f"{folder}/socket")
        listener.listen()
        outcome = outcome_of(REACHING.format(listener.getsockname()), site, before)
    assert outcome["remarks"][0].split() == ["denied", "denied"]


@under_landlock
def test_the_teacher_s_own_threads_do_not_use_up_those_of_programs(site, before):
    source = "from resource import *; exit(str(getrlimit(RLIMIT_NPROC)[0]))"
    limit = int(outcome_of(source, site, before)["remarks"][0].split()[0])
    counts = (process.info["num_threads"] or 0 for process in psutil.process_iter(["num_threads"]))
    assert limit > sum(counts) + 600


@under_landlock
def test_the_landlock_of_ubuntu_24_04_grades_only_a_trusted_class(site, before, tmp_path):
    lab1(site / "subs/eve", f"open({str(site / 'rubric.json')!r})")
    before = [*with_landlock_abi(4, tmp_path), *before]
    refused = python("labtools", *ARGUMENTS, before=before, cwd=site)
    assert refused.returncode == 2 and not (site / "out").exists()
    assert "sudo sysctl" in refused.stderr and "--no-sandbox" in refused.stderr
    ran = python("labtools", *ARGUMENTS, "--no-sandbox", before=before, cwd=site)
    assert "end your processes" in ran.stderr and "Unix socket" in ran.stderr
    assert "PermissionError" in (site / "out/eve/report.html").read_text()


@under_landlock
def test_a_landlock_that_lets_files_be_emptied_counts_as_no_sandbox(site, before, tmp_path):
    lab1(site / "subs/eve", "exit()")
    before = [*with_landlock_abi(2, tmp_path), *before]
    refused = python("labtools", *ARGUMENTS, before=before, cwd=site)
    assert refused.returncode == 2 and "needs Linux 6.2" in refused.stderr
    assert not (site / "out").exists()
    trusted = python("labtools", *ARGUMENTS, "--no-sandbox", before=before, cwd=site)
    assert trusted.returncode == 0 and "with your rights" in trusted.stderr


def test_too_many_processes_are_ended_and_reported(site, before):
    source = "import subprocess as s; [s.Popen('read x', shell=True) for _ in range(320)]; input()"
    outcome = outcome_of(source, site, before)
    assert outcome["seen"] == "they took more than 300 processes and were ended"
    assert (outcome["score"], outcome["tries"]) == (0, 1)


def test_stricter_limits_of_the_grader_keep_the_sandbox_and_hold_for_programs(site, before):
    limits = ["prlimit", f"--fsize={64 << 20}", "--nofile=500"]
    source = "from resource import *; exit(f'{getrlimit(RLIMIT_NOFILE)} {getrlimit(RLIMIT_CORE)}')"
    assert outcome_of(source, site, limits + before)["remarks"][0].startswith("(500, 500) (0, 0)")


def test_programs_end_when_the_grader_is_killed(site, before, tmp_path):
    mark = uuid.uuid4().hex
    lab1(
        site / "subs/eve", f"import os; os.execl('/bin/sh', 'sh', '-c', 'kill -STOP $$', '{mark}')"
    )
    command = [*before, sys.executable, "-m", "labtools", *ARGUMENTS]
    variables = os.environ | {"TMPDIR": str(tmp_path)}
    with subprocess.Popen(command, cwd=site, env=variables, stderr=subprocess.PIPE) as grader:
        try:
            # Root first copies Python into a chroot, which takes a minute on a busy disk.
            assert any(b"1 submission to grade" in line for line in grader.stderr)
            wait_until(lambda: running(mark), "the program runs", 60)
        finally:
            grader.kill()
    wait_until(lambda: not running(mark), "the program has ended")
