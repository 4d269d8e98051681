"""What OUT keeps for later runs. A change of a stored field raises the number of OUT's format.

record          students, their submissions by lab, and their results
history         each mark that was ever given, with its date and its reasons
basis           what a result depends on, and so when a submission is graded again
packed          keeps the evidence of recorded results compressed in memory
saved_settings  the options of each download; copies has the files that they name
journal         makes each change to OUT, so that it can be taken back
later_runs      finds a run that the journal lacks, by the checksums that seals.py makes
exported        the grades that have gone out, which --undo must not forget
cache           lets the reports redo only what is new
formats         reads the JSON of older formats
"""
