"""Who is who. An account is one student's part of the record.

accounts     finds the accounts of a submission's students
class_lists  reads the file of --roster
identity     tells whether an id, an email address or a login names one person
classroom    finds the accounts of a class by their logins; clones finds a folder's owner
anonymous    joins a nameless account with its student's; merging joins any two
groups       keeps a group's submission with those who have handed it in
group_names  finds the group that a folder stands for
"""
