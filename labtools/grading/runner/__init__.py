"""Run one try of a check: when it may start, and in which processes.

machine     takes jobs from the engine; budget and fixed_ports decide when each starts
supervisor  a process that forks a judge for each job, and kills the processes that are left
judge       runs the check in a sandbox; stray_imports, stubs and building prepare its copy
leads       finds the student's code behind a failure, by stacks or lines; source parses it
stacks      gets the stack traces of a crash or a timeout
lines       finds the wrong step of a traced run; line_log reads that, and excerpts shows its causes
routine     tells the steps that only log or connect, which a screen leaves out
given_lines tells the student's statements from the starter's, for excerpts
examples    runs the doctests of a student's files for `labs check`, in place of a check
simulating  runs the search of `labs grade --simulate` in a sandbox, in place of a check
attached    runs a check with a server that the student has started
lacks       tells whether the machine, and not the student's program, has caused a failure;
            sandbox_gaps tells the same of the kind of sandbox
crashes     explains why a program in another language has ended
"""
