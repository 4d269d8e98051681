"""Who is who. An account is one student's part of the record.

accounts     finds the accounts of a submission's students
classroom    finds the accounts of a class by their logins; clones finds a folder's owner
group_names  finds the group that a folder stands for
merging      joins two accounts
"""
