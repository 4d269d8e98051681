"""From SUBS, which is a download or a folder, to the labs that a run must grade.

hand_ins      looks into each submission: which labs it has, and whose it is
intake        enters the submissions into the record
sources       finds the files that a lab's author has written
programs      tells whether a student has handed in new programs
starters      tells a starter from a student's own programs
earlier_labs  leaves marked labs alone when a download brings a new one
assignments   tells which marks belong to an assignment of Moodle
groups        keeps a group's submission with those who have handed it in
anonymous     joins a nameless account with its student's
statuses      reads from Moodle's worksheet which submissions are late, or drafts
"""
