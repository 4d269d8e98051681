"""Read the downloads and the rosters that a teacher gives. Nothing here knows the record.

splitting    splits a download into submissions; exports knows the downloads of each LMS
class_lists  reads the file of --roster
identity     tells whether an id, an email address or a login names one person
"""
