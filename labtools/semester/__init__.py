"""`labs grade SUBS OUT`: grade the submissions in SUBS, and keep the marks in the folder OUT.

Each download adds to one record of the semester, and all reports come from that record.
The folders are layers, and each imports only those below it:

commands        reads the command line, and grades the submissions side by side
settings        joins what was typed with what OUT remembers
migrations      brings an OUT of an older format up to today's
removal         erases a removed student from all other files of OUT
gradebook       fills in Moodle's worksheet or Canvas's gradebook
similarity      finds submissions that resemble each other
reports         the teacher's page, and each student's folder
downloads       finds the labs in each submission, and tells which submissions count
overrides       the teacher's penalties, points and comments, and the marks that wait for one
recorded_marks  tells whether a recorded mark still counts, or the work is graded again
students        finds out whose each submission is
storage         the record, and the other files that OUT keeps for later runs
inputs          splits a download into submissions, and reads rosters
"""
