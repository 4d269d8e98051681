"""The live page that watch.py serves.

    timeline.py        merges the servers' reports into one timeline
    last_election.py   keeps the picture of the latest election
    web.py             the option --port and the ready line
    web_server.py      the web server
    static/            what runs in the browser

It may import core/ and cli/.
"""
