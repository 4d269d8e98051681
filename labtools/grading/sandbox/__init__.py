"""Sandboxes for untrusted programs: one check runs in each, and all its processes end with it.

The grader takes the first kind that works on its machine; docs/teachers/sandbox.md compares them.

plain       what every sandbox has: a copy of the submission, and a way to start its programs
limited     what the sandboxes of Linux share: an unprivileged user, and limits
namespaces  the full sandbox; mounts sets up its files and its loopback
jail        the sandbox of root in a plain container
python      the Python that the programs get, with only the labs' packages
needs       a program that tests whether the machine has what correct solutions need
examples    a program that runs the doctests of a student's file

These run inside a student's program:

startup     its sitecustomize, which offers the labs' packages
stacks      logs the stack traces of a program that may hang
tracer      logs the student's statements in the second run of a failed check
"""

NAMESPACES = "namespaces"  # Linux: its own network, processes and view of the files
JAIL = "jail"  # root in a plain container: another user, in a root folder that has only Python
USER = "user"  # root that may not change its root folder: another user
NONE = "none"

WARNINGS = {
    JAIL: "no namespaces here: programs run as another user in a chroot, but can use the network",
    USER: "no namespaces and no chroot here: programs run as another user, but can use the network"
    " and read what every user can, such as solutions and results",
    NONE: "no sandbox here: programs run with your rights, so run only what you trust",
}
