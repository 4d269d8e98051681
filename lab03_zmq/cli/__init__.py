# Shared, so that each lab runs alone: edit lab05_chord/cli/__init__.py, then run `make copies`.
"""What every script needs besides its subject.

    startup.py     running a script, and stopping it at Ctrl-C
    arguments.py   the command line
    output.py      stdout, stderr and the log
    shell.py       in labs 3 to 6: the prompt of a client; editing.py has its line editing
    pipeline.py    in labs 5 and 6: the option --pipeline; tasks.py: bugs in asyncio tasks
    delay.py       in lab 5: how long the start has taken

It imports no other folder. Python 3.7 can import this package, to be told that it is too old.
"""

# ruff: noqa: F401  (these names are the interface of the package)
from .arguments import (
    HOST_HELP,
    add_verbose,
    cannot_listen,
    join_address,
    number,
    parse_address,
    parse_host,
    parse_port,
    parser,
    wrong_argument,
)
from .output import complain, printable, say, shortened, show, start_log
from .startup import allow_open_files, check_requirements, end_soon, on_stop, run

check_requirements()  # here, because the script's next import may be the one that fails
