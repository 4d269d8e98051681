"""Works of two lines that the grader finds as lab 1 or 2, under the names that an LMS gives."""

CHECKS = {
    1: ("start_is_acked", "file_is_saved"),
    2: ("client_prints_all_results", "client_ends_when_the_server_goes"),
}
RUBRIC = "lab,test,points\n" + "".join(
    f"{lab},{first},60\n{lab},{second},40\n" for lab, (first, second) in CHECKS.items()
)
CORRECTED = RUBRIC.replace("60", "70")  # Right work gets 110 points.
FOR_RESITS = RUBRIC.replace("60", "30")  # Right work gets 70 points.
HIDING = "lab,test,points,visibility\n" + "".join(
    f"{lab},{first},60,visible\n{lab},{second},40,hidden\n"
    for lab, (first, second) in CHECKS.items()
)
SIGNS = {1: "SOCK_DGRAM |", 2: "SOCK_STREAM prime"}


def work(prefix, lab=1, points=100, seen="no"):
    """Return the files of a work that is worth 0, 40, 60 or 100 points."""
    lost = {100: [], 60: CHECKS[lab][1:], 40: CHECKS[lab][:1], 0: CHECKS[lab]}[points]
    server = "".join(f"# {check}: {seen}\n" for check in lost)
    return {f"{prefix}server.py": f"# {SIGNS[lab]}\n{server}", f"{prefix}client.py": ""}


def canvas(student, upload, *more, **options):
    return work(f"{student}_{upload}_", *more, **options)


def moodle(student, *more, **options):
    return work(f"{student}_assignsubmission_file/", *more, **options)
