"""What a server keeps with --data-dir: term, vote, log and snapshot, in one SQLite file.

    storage.py       saves and loads them
    data_format.py   the tables, and the migration of files that earlier releases have written
    data_dir.py      finds a server's file in the directory

It may import core/, and network/ for the encoding of an entry.
"""
