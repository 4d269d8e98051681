"""Run the slow tests of the folders that a change touches: python -m tests.changed COMMIT

The change is all that differs from the commit, also in files that git does not know yet. Further
arguments go to pytest.
"""

import subprocess
import sys
from fnmatch import fnmatchcase

from labtools.catalog import LABS, ROOT
from tests.support.tiers import OF_LABS, OF_TOOLS

# The first pattern that a path matches gives the folders of tests/ that test it.
TESTED_BY = {
    "docs/tutorial/*": ["tutorial"],
    "labtools/course/*": ["tools", "tutorial"],
    "*.md": [],  # The quick tests check links and command lines.
    "lab0*/plain*": ["tools"],
    **{f"{lab}/*": [lab[:5], "all_labs"] for lab in LABS},
    **{f"tests/{folder}/*": [folder] for folder in OF_LABS + OF_TOOLS},
    **{f"labtools/{folder}/*": [folder] for folder in OF_TOOLS},
    "labtools/datatypes/*": ["grading", "semester"],
    "labtools/records/*": ["simulation", "tools"],
    "labtools/rules/*": ["simulation", "tools"],
    "labtools/scenarios/*": ["simulation"],
    "labtools/testing.py": ["simulation"],
    "labtools/*": ["commands", "tools"],
    "tests/support/*": ["tools"],
    "*conftest.py": ["tools"],
    "Makefile": ["tools"],
}


def folders_for(paths: list[str]) -> list[str]:
    folders = set()
    for path in paths:
        matching = (names for pattern, names in TESTED_BY.items() if fnmatchcase(path, pattern))
        folders.update(next(matching, []))
    folders.discard("windows")  # They need Wine: `make test-windows`.
    return [f"tests/{folder}" for folder in sorted(folders)]


def paths_from_git(command: str, *arguments: str) -> list[str]:
    words = ["git", command, "-z", *arguments]
    done = subprocess.run(words, cwd=ROOT, stdout=subprocess.PIPE, text=True)
    if done.returncode:
        sys.exit(done.returncode)  # git has said why.
    return done.stdout.split("\0")


def main(commit: str = "HEAD", *options: str) -> int:
    changed = paths_from_git("diff", "--name-only", "--no-renames", commit, "--")
    untracked = paths_from_git("ls-files", "--others", "--exclude-standard")
    folders = folders_for(changed + untracked)
    if not folders:
        print(f"No change since {commit} has slow tests.")
        print("For work that is committed, name the commit before it: make test-changed SINCE=main")
        return 0
    print("The change touches", *folders, flush=True)
    command = [sys.executable, "-m", "pytest", *folders, "-m", "slow", *options]
    return subprocess.call(command, cwd=ROOT)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
