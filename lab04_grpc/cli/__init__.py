# Shared, so that each lab runs alone: edit lab05_chord/cli/__init__.py, then run `make copies`.
"""What every script needs besides its subject.

    arguments.py   the command line: ports, hosts, errors of one line
    text.py        decoding what users write, escaping what peers send
    printing.py    stdout and stderr
    logs.py        --verbose, and the tracebacks of handlers and tasks
    stopping.py    Ctrl-C and the other stop signals
    startup.py     the first step of each main()
    shell.py       only in labs 3 to 6: the prompt of a client; editing.py has its line editing
    pipeline.py    only in labs 5 and 6: the option --pipeline

It imports no other folder. Python 3.7 can import this package, to be told that it is too old.
"""

# ruff: noqa: F401  (these names are the interface of the package)
from .arguments import (
    HOST_HELP,
    cannot_listen,
    join_address,
    number,
    parse_address,
    parse_host,
    parse_port,
    parser,
    wrong_argument,
)
from .logs import add_verbose, report_crash, start_log
from .printing import complain, report_ready, report_unwritten, say, show, write
from .startup import allow_open_files, check_requirements, start, start_delay
from .stopping import end_on_signal, interruptible, on_signal, stop_repeated
from .text import is_control, printable, read_lines, shortened, undecodable

check_requirements()  # here, because the script's next import may be the one that fails
