"""Which options hold in a run of `labs grade`. docs/teachers/settings.md states the rule.

storage/saved_settings.py has what OUT remembers. Read that first, and then these in their order:

request       what the teacher has typed
survey        which of the saved downloads SUBS is
rule          the options of each lab: the download's own, or else those of its class
lab_rubrics   reads the rubric of each lab, and keeps hidden checks hidden
table_files   reads the roster and the maps
due_labs      which labs a download is for
resolver      joins all these into the settings of the run, and saves them
lines         puts settings into words
"""
