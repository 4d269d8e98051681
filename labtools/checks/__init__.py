"""Our labs, a package each. They use labtools.author, as a teacher's lab does.

Labs 6 to 6c also use labtools.rules, which they share with the live page and the simulation.
"""
