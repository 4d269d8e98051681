"""Change the JSON of an older file before it is parsed, in one step for each format that needs one.

steps     applies the steps in their order
results   a lab's results, in the record or in a student's results.json
accounts  a student's file in OUT/record
settings  OUT/settings.json

To change a stored field, raise VERSION in datatypes/results.py. Add a step for the format before.
semester/migrations has what needs more than one file.
"""
