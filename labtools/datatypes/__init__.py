"""The data that the parts of the grader pass to each other. It imports none of those parts.

jobs         a try, and its outcome
results      the rows of a rubric, and their results
failures     a failure as plain data
examples     a failed doctest of a student's file
simulations  the result of a lab's simulation
seen_rules   the rules of the simulation that its checks have seen broken
editions     the editions of our tasks, and the rules that older ones lack
files        which files are a student's own
"""
