"""When a recorded mark still holds. grading/marks.py computes a single mark.

basis       what a mark depends on, and so when a submission is graded again
upgrades    keeps the marks of unchanged work after an upgrade
violations  keeps a safety violation that a later run does not show
notices     tells the teacher if the marks of one lab were not all given by the same rules
sheets      sums up the marks of a class
"""
