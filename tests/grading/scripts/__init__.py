"""Play a teacher's scripts through this tree and earlier releases, and compare the results.

    steps.py        what a script consists of
    drawing.py      the script of a seed
    graders.py      `labs grade` of a tree, in a process that runs worker.py
    course.py       the folder in which a script runs
    results.py      what is compared
    memory.py       a model of the options that OUT remembers
    decided.py      a model of the rows of several files of overrides
    differences.py  the table of allowed differences
    rewritten.py    runs a release with the options that this table types out
    comparing.py    plays a script in two course folders, command by command
    examples.py     a short script for each allowed difference

test_manuals.py needs only graders.py: it types the examples of a release's manual as they stand.

To play more seeds, and to shorten those that fail: python -m tests.grading.scripts 100
"""
