"""What all layers of the grader pass to each other. It imports none of them.

jobs       a try, and its outcome
results    the rows of a rubric, and their results
trace      the events that a diagram shows
files      which files are a student's own
"""
