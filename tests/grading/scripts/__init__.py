"""Play a teacher's scripts through this tree and earlier releases, and compare the results.

    steps.py        what a script consists of
    drawing.py      the script of a seed
    graders.py      `labs grade` of a tree, in a process that runs worker.py
    results.py      what is compared
    memory.py       a model of the options that OUT remembers
    differences.py  the table of allowed differences
    comparing.py    plays a script in two course folders, command by command
    examples.py     a short script for each allowed difference

To play more seeds, and to shorten those that fail: python -m tests.grading.scripts 100
"""
