"""From SUBS, which is a download or a folder, to the labs that a run must grade.

splitting     splits it into submissions; exports knows the downloads of each LMS
hand_ins      looks into each submission: which labs it has, and whose it is
intake        enters the submissions into the record
programs      tells whether a student has handed in new programs
starters      tells a starter from a student's own programs
earlier_labs  leaves marked labs alone when a download brings a new one
statuses      reads from Moodle's worksheet which submissions are late, or drafts
"""
