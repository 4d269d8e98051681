"""The server of the page of `labs simulate --watch`. Its templates are in watching/page/.

A worker holds the run, and describes each step as a frame. This server keeps the frames, so going
back only shows an earlier one. An action there first has the worker replay the run to that frame,
from the seed and the earlier actions.

    history.py  the frames so far, and the one that is shown
    circle.py   places the servers, links and messages of a frame in a picture
    pages.py    draws a frame, or many as one file
    session.py  takes the page's requests
"""
