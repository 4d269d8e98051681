"""The teacher's decisions: penalties, points, commands and comments.

This package finds the `Override` of each mark, and grading/marks.py applies it to the points.

rows            reads a row of the overrides, or of the file of --map
naming          tells which student or group a row means; titles tells which check
override_files  joins the rows that several files have for one submission
matching        ties each row to the submission that it was written for
holds           keeps a mark out of the gradebook while it would rest on a guess
"""
