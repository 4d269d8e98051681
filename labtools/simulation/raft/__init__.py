"""`labs simulate`: search a student's Raft cluster for bugs of timing.

lab.py          what a run needs to know of the student's lab
preparing.py    finds, copies and compiles that lab
mix.py          which faults a seed has, and how many
cluster.py      the servers of a run: their starts and crashes
calls.py        hands their calls to labtools.rules
links.py        makes calls late, loses and repeats them, and cuts servers off
late_copies.py  repeats a request long after its time
clients.py      writes, reads and suspends
workload.py     decides when the clients do that
attacks.py      aims these faults at leaders
crashes.py      aims crashes at promises, and at the statements that change files
saves.py        cuts the power at a sync or a transaction, or makes that slow
findings.py     broken rules and exceptions, in words
evidence.py     adds to a broken rule the calls that have caused it
hangs.py        deadlocks and blocked threads, in words
standstills.py  clusters that do not recover, in words
recovery.py     the end of a run, with at most one silent server
run.py          one run, from the start to its verdict
rehearsal.py    a first run that shows whether the program starts, and which lab it is
traced.py       a run that notes each statement, for the screen
experiments.py  replays that tell a race from a mere delay
blame.py        the steps at which the search for a finding's causes starts
events.py       the calls and faults that a screen lists
screen.py       a finding in 40 rows
runner.py       what a worker does
search.py       many runs, on all workers
simplifying.py  turns a failing run into one with few faults
fixed_search.py a search of so many runs, whose result no load changes
real_cluster.py three real servers, which must work too
trial.py        runs those beside the search, and judges their failure
stepping/       the page of --watch
options.py      the command line
cli.py          the command
for_grader.py   the program that `labs grade --simulate` starts
"""
