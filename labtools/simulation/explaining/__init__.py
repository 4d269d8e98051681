"""Turn a failing run into a screen: its few events, and the lines or the race behind them.

Start reading at screen.py.
"""
