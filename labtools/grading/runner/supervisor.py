"""The process between the grader and its judges: reads jobs from stdin, writes their outcomes.

On Linux it forks a judge for each job, which saves importing gRPC each time. Afterwards it ends
all that the check has left, as it does when the grader closes stdin or dies. On other systems it
judges one job itself, and the grader ends it with its descendants.

With `--fork-server` it takes no job, but forks a supervisor for each pair of pipes that it is sent.
So all supervisors of a machine share one import of the checks, and its memory.
"""

import contextlib
import gc
import os
import select
import signal
import socket
import sys
import time
from pathlib import Path
from typing import BinaryIO

from labtools.common.libc import libc
from labtools.datatypes import jobs
from labtools.grading.loader import known
from labtools.grading.runner import judge
from labtools.sandbox.helpers import remove_semaphores
from labtools.sandbox.plain import descendants, kill_all, let_trackers_clean_up
from labtools.sandbox.view import View

PR_SET_CHILD_SUBREAPER = 36  # <linux/prctl.h>: orphans become children of this process


def _judge(job: jobs.Job, early: BinaryIO | None) -> bytes:
    def tell(outcome: jobs.Outcome) -> None:
        if early:
            early.write(jobs.EARLY + jobs.encode(outcome))
            early.flush()

    return jobs.encode(judge.judge(job, tell))


def judge_in_a_child(job: jobs.Job, early: BinaryIO | None = None) -> bytes:
    """Return the encoded outcome of a job; nothing if the judge or the grader is gone.

    Args:
        early: gets the outcome of each check of a batch as it ends.
    """
    with contextlib.suppress(Exception):  # the judge meets the same error, and reports it
        # All later judges inherit what these two have cached.
        View.of(tuple(job.tools), job.site)
        judge.lab_of(job)
    gc.freeze()  # or a collection in the child would copy all pages
    reading, writing = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            libc("prctl", PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
            with open(writing, "wb") as pipe:
                pipe.write(_judge(job, early))
        finally:
            os._exit(0)  # without waiting for threads of a library
    os.close(writing)
    with open(reading, "rb") as answers:
        ready, _, _ = select.select([reading, sys.stdin.fileno()], [], [])
        answer = answers.readline() if reading in ready else b""
    if answer:
        os.waitpid(child, 0)
    else:  # The judge has not stopped its programs.
        let_trackers_clean_up(descendants())
    end_descendants()
    remove_semaphores(Path(job.home))
    return answer


def end_descendants() -> None:
    """Kill and reap until no child is left, also one that has left its parent or keeps forking."""
    with contextlib.suppress(ChildProcessError):
        while True:
            while os.waitpid(-1, os.WNOHANG)[0]:
                pass
            # Zombies count towards the limit of processes, so a fork bomb cannot replace them.
            killed = None
            processes = descendants()
            while processes != killed:
                kill_all(processes)
                killed = processes
                time.sleep(0.01)
                processes = descendants()


def serve(requests: BinaryIO, answers: BinaryIO) -> None:
    if sys.platform == "linux":
        libc("prctl", PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    for line in requests:
        job = jobs.decode(line, jobs.Job)
        answer = judge_in_a_child(job, answers) if sys.platform == "linux" else _judge(job, answers)
        if not answer:
            return
        answers.write(answer)
        answers.flush()


def _fork_supervisors() -> None:
    """Return only in a new supervisor, whose stdin and stdout are pipes from the grader."""
    with contextlib.suppress(Exception):  # a judge meets the same error, and reports it
        known.every()
    gc.freeze()
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # no supervisor that ends becomes a zombie
    grader = socket.socket(fileno=os.dup(0))
    while pipes := socket.recv_fds(grader, 1, 2)[1]:
        is_supervisor = os.fork() == 0
        if is_supervisor:
            signal.signal(signal.SIGCHLD, signal.SIG_DFL)
            grader.close()
            os.dup2(pipes[0], 0)
            os.dup2(pipes[1], 1)
        for pipe in pipes:
            os.close(pipe)
        if is_supervisor:
            return
    os._exit(0)


def main() -> None:
    os.umask(0o022)  # the programs may run as another user
    # A grader in the background ignores SIGINT, which programs would inherit.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    if sys.platform != "win32":
        from labtools.sandbox import limited

        limited.allow_open_files()
        signal.pthread_sigmask(signal.SIG_SETMASK, ())
    if "--fork-server" in sys.argv:
        _fork_supervisors()
    answers = sys.stdout.buffer
    sys.stdout = sys.stderr
    serve(sys.stdin.buffer, answers)
    os._exit(0)


if __name__ == "__main__":
    main()
