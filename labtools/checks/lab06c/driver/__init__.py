"""Lab 6c: the steps of its scenarios, with one server (lone.py) or with a cluster (store.py)."""
