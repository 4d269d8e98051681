"""`Walk`, by which a teacher's lab may take its points from a random test: see `help(Walk)`."""
