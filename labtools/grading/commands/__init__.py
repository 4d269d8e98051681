"""The grader's commands. Each reads its options and returns an exit status.

check_lab      `labs check`; progress shows its run, and last_failures remembers it for `-x`
lab_folders    lets `labs check` find a teacher's lab by the name that a report gives
grade_class    `labs grade`; dask_workers spreads it over several machines
gradescope     the autograder
cli            the options and the error handling that they share
"""
