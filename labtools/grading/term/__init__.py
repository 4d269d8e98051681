"""A term of grading: one record in OUT, to which downloads add, and from which all reports come.

record       students, their works by lab, and every mark with its date and its reasons
older        takes the results of earlier releases into the record
class_lists  reads the LMS's list of the class; students finds a submission's students
downloads    looks into the submissions; intake enters their works
decisions    ties the overrides to works
publishing   writes the pages, with gradebook, feedback and similarity
columns      finds a lab's column in the gradebook; assignments, the marks of a Moodle worksheet
comparable   chooses the files, and the parts of their code, that similarity compares
"""
