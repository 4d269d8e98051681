"""How a course is registered, and the files that several courses have."""

from functools import partial

COURSES = {}  # by name: the function, and the graders whose archives have the course
WEEK1 = "week1.zip out --rubric rubric.csv"
OVERRIDES = "submission,lab,test,points,adjust,comment\n"
CANVAS_EXPORT = """\
Student,ID,SIS User ID,SIS Login ID,Section,Lab 1 (71),Lab 2 (72)
Points Possible,,,,,100,100
"Lee, Ann",1,s1,ann,A,,
"Roe, Bob",2,s2,bob,A,,
"Wu, Cy",3,s3,cy,A,,
"Quist, Zed",4,s4,zed,A,,
"""


def course(*graders, cases=None):
    """Register a course. With `cases`, it is stored as NAME/CASE for each case's arguments."""

    def register(function):
        if not cases:
            COURSES[function.__name__] = function, graders
            return function
        for case, arguments in cases.items():
            COURSES[f"{function.__name__}/{case}"] = partial(function, **arguments), graders
        return function

    return register
