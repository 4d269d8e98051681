"""Turn a failing run into a screen: its few events, and the lines or the race behind them.

Start reading at screen.py. If one of a server's own variables has gone wrong (breaches.py), the
screen begins with its origin. Otherwise it has the lines behind the wrong message (blame.py).
"""
