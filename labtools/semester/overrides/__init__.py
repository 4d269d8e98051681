"""The teacher's decisions: penalties, points, commands and comments.

Each run makes the `Override` of each mark anew from the rows that the files have now, and
grading/marks.py applies it to the points. docs/teachers/reports.md states the rules.

files     reads the rows of the files, and writes rows for the teacher to paste
rows      what the cells of a row mean; also reads the file of --map
naming    tells which student or group a row means; titles tells which check
matching  finds the submissions that each row is for
applying  gives each mark its override; begin reading here
advice    the rows that give a student some points; holds has what releases each held mark
"""
