"""A semester of grading: downloads add to one record in OUT, and all reports come from it.

record       students, their submissions by lab, and every mark with its date and its reasons
basis        what a mark depends on, and so when a submission is graded again
packed       keeps the evidence of recorded results compressed in memory
journal      makes each change to OUT, so that it can be taken back
later_runs   finds a run that the journal lacks, by the seals of its steps
undone       keeps across --undo the overrides' submissions, and the grades that went out
removal      erases a student whom the teacher has removed from the rest of OUT
copies       of the teacher's files; saved_settings has the options that name them
violations   keeps a safety violation that a later run does not show
migrations   brings what OUT has in an older format up to today's
upgrades     keeps the marks of unchanged work after an upgrade
notices      tells the teacher if the marks of one lab were not all given by the same rules
class_lists  reads the LMS's list of the class; students finds a submission's students
classroom    finds the accounts of a class by their logins; clones finds a folder's owner
anonymous    joins a nameless account with its student's; merging joins any two
identity     tells whether an id, an email address or a login names one person
groups       keeps a group's submission with those who have handed it in
             group_names finds the group that a folder stands for
downloads    looks into the submissions; intake enters them
             programs tells whether they are new; earlier_labs, which changes do not count
statuses     reads from Moodle's worksheet which submissions are late, or drafts
starters     tells a starter from a student's own programs
decisions    ties the overrides to submissions; override_files joins those of several files
holds        keeps a mark out of the gradebook while it would rest on a guess
publishing   writes the pages, with gradebook, feedback and similarity
cache        lets student_reports and similarity redo only what is new
columns      finds a lab's column in the gradebook; assignments, the marks of a Moodle worksheet
comparable   chooses the files, and the parts of their code, that similarity compares
pairing      finds the closest pairs among them, by their fingerprints
"""
