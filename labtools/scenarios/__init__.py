"""The classic scenarios of Raft, as tests to read and to run: labs scenarios lab6b

Each file has the scenarios that need its lab. Their names do not begin with "test_", so that your
own `pytest` does not collect them. To make a scenario your own, copy it into a file of yours, and
replace its argument `folder` by the name of your folder. See docs/students/scenarios.md.
"""
