"""A run whose time the user moves, on the page of `labs simulate --watch` or in a test.

All of this runs in a worker. Only the plain data of frames.py and choices.py leaves it.

    frames.py      frames, which describe steps, and actions
    choices.py     names a message in flight
    flights.py     the messages in flight, and the user's faults of the network
    story.py       what has happened in a step, as sentences and as rows of the diagram
    states.py      role, term, vote and log, from the program's variables or else from the calls
    indexes.py     a leader's next and match indexes, in the same two ways
    verdicts.py    the findings, with the rows that show them
    run.py         a run that goes step by step
    controls.py    what the user can do to it
    describing.py  turns a step into a frame
    stepper.py     the worker's jobs for the page
"""
