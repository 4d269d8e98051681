"""The live page that watch.py serves.

    watching.py     asks the registry and each node, and notes what happens
    web.py          the option --port and the ready line
    web_server.py   the web server
    static/         what runs in the browser

It may import core/, network/ and cli/.
"""
