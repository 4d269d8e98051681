"""The grader's commands. Each reads its options and returns an exit status.

check_lab      `labs check`; progress shows its run, and last_failures remembers it for the next
suspects       tells `labs check` which failed examples to show in full
attach         `labs check --attach`, for a server in a debugger
lab_folders    lets `labs check` find a teacher's lab by the name that a report gives
grade_class    `labs grade`; batch runs its checks, and dask_workers does so on several machines
settings       joins what was typed after `labs grade` with what OUT remembers
safety         stops `labs grade` where the sandbox would not protect the teacher
removing       asks before a run erases missing students
undo           `labs grade --undo`
regrading      the command lines that regrade a lab with today's checks
gradescope     the autograder
cli            the options and the error handling that they share
"""
