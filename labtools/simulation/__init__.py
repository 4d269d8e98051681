"""Run unchanged programs in virtual time, with a seed that decides everything: docs/simulation.md

This folder knows nothing of Raft. From the bottom up:

    scheduler.py   the virtual clock, and threads that run one at a time
    statements.py  puts a hook before each statement of a program
    program.py     a folder's compiled sources
    network.py     calls in flight
    disk.py        what a crash leaves of a program's files
    streams.py     the standard streams of a process
    process.py     one running copy of a program
    modules/       what its `import threading`, `import asyncio`, `import grpc` and so on give it
    variables.py   the variables of a process, and the statements that change them
    world.py       the processes of one run, and the guard that keeps them inside it

    chance.py      the choices of a run, and the names of its faults
    pauses.py      holds threads up between two statements
    deadlocks.py   finds threads that can never go on
    steps.py       the trace of a run: its statements, their callers, and what they have changed
    causes.py      the steps of a trace that have led to a wrong one
    ranking.py     puts first those that are likeliest to hold the bug
    races.py       the places in a trace where two threads or tasks have got in each other's way
    excerpts.py    such steps as rows of text
    shrinking.py   chooses the faults to try a run without
    debugger.py    `breakpoint()` in a simulated thread
    workers.py     real processes that do the runs
    watchdog.py    ends a worker that hangs
    stopwatch.py   real time, without that after Ctrl-Z

raft/ has the clients, the faults, the search and the command `labs simulate`.
"""
