"""The live page that watch.py serves.

    polling.py      asks the registry and each node, and makes the picture that the page shows
    web.py          the option --port and the ready line
    web_server.py   the web server
    static/         what runs in the browser

It may import core/, network/ and cli/.
"""
