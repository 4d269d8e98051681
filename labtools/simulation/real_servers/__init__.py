"""Three real servers beside the search, since some programs work only when they are simulated."""
