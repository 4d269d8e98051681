"""When a recorded mark still counts. grading/marks.py computes a single mark.

upgrades           keeps the marks of unchanged work after an upgrade
safety_violations  keeps a safety violation that a later run does not show
notices            tells the teacher if one lab's marks were given by different rules
sheets             sums up the marks of a class
"""
