"""`labs simulate --watch`: the live page on a simulated cluster, whose time the user moves.

A worker holds the run, and describes each step as a frame. The page's server keeps the frames, so
going back only shows an earlier one. An action there first has the worker replay the run to that
frame, from the seed and the earlier actions.

In the worker:

    flights.py     the messages in flight, and the user's faults of the network
    story.py       what has happened in a step, as sentences and as rows of the diagram
    states.py      role, term, vote and log, from the program's variables or else from the calls
    indexes.py     a leader's next and match indexes, in the same two ways
    verdicts.py    the findings, with the rows that show them
    run.py         a run that goes step by step
    controls.py    what the user can do to it
    describing.py  turns a step into a frame
    stepper.py     the worker's jobs

Between the two:

    frames.py      frames and actions, as plain data

In the page's server:

    history.py     the frames so far, and the one that is shown
    pages.py       draws a frame, or many as one file
    session.py     takes the page's requests
"""
