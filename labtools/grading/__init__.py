"""The grader: finds the labs of a submission, runs their checks, and writes reports.

Each folder is a layer, and imports only those below it. docs/project/architecture.md has the map.
"""
