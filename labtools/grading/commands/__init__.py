"""What a user starts: options in, exit status out.

check_lab      `labs check`; progress shows its run, and last_failures remembers it for `-x`
grade_class    `labs grade`; dask_workers spreads it over several machines
gradescope     the autograder
cli            the options and the error handling that they share
"""
