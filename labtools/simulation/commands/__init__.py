"""`labs simulate`, in cli.py, and the program that `labs grade --simulate` starts."""
