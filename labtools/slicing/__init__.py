"""Find the lines of a student's program that have led to a wrong step.

This is dynamic slicing (Korel and Laski, 1988). `labs check` and `labs simulate` each record a
trace in their own way, and both choose their lines here. No choice depends on what the program
calls its variables.

statements  what the source tells of each statement
usage       what a statement is about to read and write in the running program
values      a value of the running program, as text
trace       the statements that have run, and which of them has written what
causes      goes back through a trace from the wrong step, and ranks the steps that it meets
"""
