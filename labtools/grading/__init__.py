"""Grade one submission: find its labs, run their checks, and report the result.

Each part imports only those below it. semester/ builds on this package to grade a class.
gradescope.py is only the name by which Gradescope starts commands/gradescope.py.

commands     `labs check`, and Gradescope's autograder
reports      the terminal's output, the student's pages, and results.json
marks        applies the teacher's points and penalties to the results
engine       retries and points
submissions  unpacks a submission and finds its labs; reads the rubric
runner       runs one try of a check in a sandbox, and finds the lines behind a failure
loader       loads our labs and a teacher's
"""
