"""What a user starts: options in, exit status out.

check_lab      `labs check`; last_failures remembers for `-x` what has failed
grade_class    `labs grade`; dask_workers spreads it over several machines
gradescope     the autograder
cli            the options and the error handling that they share
"""
