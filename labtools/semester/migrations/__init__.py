"""All that knows the older formats of OUT. docs/upgrading.md says which release wrote which.

A file is migrated in memory, and is saved with the run's other changes. So a run that stops at a
mistake leaves the record as it was, and `--undo` takes the migration back with its run. Each file
states its own format, since a teacher may restore a single one from a backup.

These change the JSON of a file before it is parsed, in one step for each format that needs one:

steps          applies the steps in their order
results        a lab's results, in the record or in a student's results.json
accounts       a student's file in OUT/record
settings       OUT/settings.json

These need more than one file, and come before a run enters its download:

migration      calls the modules below; for an OUT of today, they find nothing to do
results_files  formats 1 and 2 had no record; this also replaces a record that is lost
set_aside      format 3: one release took the records of the next for damaged
saved_options  formats up to 10 saved no options, or not those of each download
code_pages     formats 10 to 12 have copies of rosters in the encoding of the original

These need a file of the teacher, and so wait for a run that reads it:

digests         up to format 14, the record identifies a submission's programs in other ways
replaced_rows   up to format 9, a file of overrides replaced the rows of all other files
recovered_rows  results_files has only a report from which to read the overrides
exports         up to format 12, the record does not have the grades that went into a roster

To change a stored field, raise VERSION in datatypes/results.py. Add a step for the format before.
"""
