"""A run that follows a list of actions, as in a test with `labtools.testing.Cluster`.

snapshots.py     the state of a cluster after an action, as plain data and in words
values.py        the servers, messages and calls, as a test sees them
playing.py       does the actions, and takes the snapshots
transcribing.py  turns the events of a seed's run into actions
player.py        the worker's jobs: play a test, explain its finding, make a script of a page's run
source.py        writes such a script as a pytest
"""
