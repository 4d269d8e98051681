"""Type the examples of a release's manual into that release and into this tree."""
