"""Play many seeds in worker processes, and shrink the run that fails."""
