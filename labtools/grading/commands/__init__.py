"""The commands that grade one submission. Each reads its options and returns an exit status.

check_lab    `labs check`; progress shows its run, and last_failures remembers it for the next
milestones   tells where a run stands among the milestones of the task
suspects     tells `labs check` which failed examples to show in full
attach       `labs check --attach`, for a server in a debugger
lab_folders  lets `labs check` find a teacher's lab by the name that a report gives
gradescope   the autograder
cli          the options and the error handling that they share with `labs grade`
"""
