"""Our labs, a package each. They use labtools.author, as a teacher's lab does."""
