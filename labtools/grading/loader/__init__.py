"""Load a lab, ours or a teacher's.

known         imports its checks, and validates them
variations    gives a teacher's variation the checks and settings of one of our labs
basic_jobs    which checks of our labs test the basic job, and its parts
recipes       the files, build and commands of a lab in another language
languages     what is known of each language, such as the statement for a gap
gaps          turns its plain solution into its starter
"""
