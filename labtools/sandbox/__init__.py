"""Sandboxes for untrusted programs: one check runs in each, and all its processes end with it.

The grader takes the first kind that works on its machine; docs/teachers/sandbox.md compares them.

plain       what every sandbox has: a copy of the submission, and a way to start its programs
limited     what the sandboxes of Linux share: programs have no privileges, and limits
view        the paths that programs need; namespaces and landlock hide all others
namespaces  the full sandbox; mounts sets up its files and its loopback
chroot      the sandbox of root in a plain container: a jail with only Python in it
landlock    the sandbox of any other user who may make no namespaces
helpers     the processes that multiprocessing starts for its own use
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
LANDLOCK = "landlock"  # Linux without namespaces: the same user, who is denied most paths
NONE = "none"

WARNINGS = {  # That of Landlock depends on the kernel: see landlock.py.
    JAIL: "no namespaces here: programs run as another user in a chroot, but can use the network",
    NONE: "no sandbox here: programs run with your rights, so run only what you trust",
}
