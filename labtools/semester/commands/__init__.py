"""`labs grade`, from its command line to its exit status.

grade_class  the command; begin reading here
batch        runs the checks of all submissions; dask_workers does so on several machines
safety       stops a run where the sandbox would not protect the teacher
correcting   gives recorded marks a new rubric at once
deciding     reads the files of overrides
publishing   writes all that is derived from the record
regrading    builds the command lines that regrade a lab with today's checks
removing     asks before a run erases missing students
undo         `labs grade --undo`
"""
