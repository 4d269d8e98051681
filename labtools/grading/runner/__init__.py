"""Run one try of a check: when it may start, and in which processes.

machine     takes jobs from the engine; budget and fixed_ports decide when each starts
supervisor  a process that forks a judge for each job, and ends what that leaves
judge       runs the check in a sandbox; stray_imports and building prepare its copy
lines       finds the student's lines in a traced run; source tells what each reads and writes
attached    runs a check with a server that the student has started
crashes     explains why a program in another language has ended
"""
