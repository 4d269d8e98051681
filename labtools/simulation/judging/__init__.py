"""One run from its start to its verdict, in run.py, and the findings that it can end with."""
