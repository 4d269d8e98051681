"""The similarity report. It needs the packages of requirements.txt, and never changes a mark.

comparison    compares the submissions of each lab, and writes the pages
comparable    chooses the parts of the code that are compared
fingerprints  reduces sources to hashes of their tokens
pairing       finds the closest pairs by those hashes
"""
