"""The grader's commands. Each reads its options and returns an exit status.

check_lab      `labs check`; progress shows its run, and last_failures remembers it for the next
attach         `labs check --attach`, for a server in a debugger
lab_folders    lets `labs check` find a teacher's lab by the name that a report gives
grade_class    `labs grade`; batch runs its checks, and dask_workers does so on several machines
request        what was typed after `labs grade`; settings joins it with what OUT remembers
earlier_runs   the options that a download keeps or inherits; survey tells which download it is
               remembered_rubric keeps hidden checks hidden in a run that names no rubric
private_paths  the files of earlier runs, which the sandbox hides too
guessing       asks, or warns, where a remembered option would be a guess
removing       asks before a run erases missing students; asking puts both questions
due_labs       which labs a download is for
undo           `labs grade --undo`
regrading      the command lines that regrade a lab with today's checks
aligning       those that give all marks of a lab one rubric
gradescope     the autograder
cli            the options and the error handling that they share
"""
