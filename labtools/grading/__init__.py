"""The grader: finds the labs of a submission, runs their checks, and writes reports.

Each folder is a layer, and imports only those below it. docs/teachers/grading.md has the map.
"""
