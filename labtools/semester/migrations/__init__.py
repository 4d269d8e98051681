"""The parts of an upgrade of OUT that need more than one file; storage/formats has the others.

OUT is migrated in memory, and is saved with the run's other changes. So a run that stops at a
mistake leaves the record as it was, and `--undo` takes the migration back with its run. Each file
states its own format, since a teacher may restore a single one from a backup.

These come before a run enters its download:

migration      calls the modules below; for an OUT of today, they find nothing to do
results_files  formats 1 and 2 had no record; this also replaces a record that is lost
recovered_rows reads the overrides from such a results.json
set_aside      format 3: one release took the records of the next for damaged
saved_options  formats up to 10 saved no options, or not those of each download
code_pages     formats 10 to 12 have copies of rosters in the encoding of the original
exports        formats 13 to 15 have the exported grades in each student's record

These need the download, or the names in the roster:

digests         up to format 14, the record identifies a submission's programs in other ways
override_files  up to format 15, the record tells which rows count; older_rows reads that, and
                older_files reads the teacher's files
"""
