"""Run unchanged programs in virtual time, with a seed that decides everything.

docs/students/simulation.md is the manual. Each folder has one job. .importlinter lists them as
layers, from commands/ down to world/.
"""
