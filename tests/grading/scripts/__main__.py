"""Play the scripts of some seeds, and print the shortest form of each that fails."""

import functools
import sys

from tests.grading.scripts import graders
from tests.grading.scripts.comparing import upgraded_first, violation
from tests.grading.scripts.drawing import draw
from tests.grading.scripts.graders import RELEASES, TODAY, Grader
from tests.grading.scripts.steps import Grade, Script, Write
from tests.support import seeds


def first_violation(trees: dict[str, Grader], shortens: bool, seed: int) -> str | None:
    for script in upgraded_first(draw(seed)), draw(seed):
        for release in RELEASES:
            pair = trees[release], trees[TODAY]
            if found := violation(script, *pair):
                if shortens:
                    found = violation(shortest(script, *pair), *pair)
                return f"# seed {seed}\n{found}"
    return None


def shortest(script: Script, release: Grader, today: Grader) -> Script:
    """Drop each command, option and unused file without which the script still fails."""
    for place in reversed(range(len(script))):
        shorter = script[:place] + script[place + 1 :]
        if isinstance(script[place], Grade) and violation(shorter, release, today):
            script = shorter
    for place, step in enumerate(script):
        for name in step.options if isinstance(step, Grade) else ():
            options = {key: word for key, word in script[place].options.items() if key != name}
            simpler = [*script[:place], Grade(step.download, options), *script[place + 1 :]]
            if violation(simpler, release, today):
                script = simpler
    return [step for step in script if not isinstance(step, Write) or _is_used(step, script)]


def _is_used(file: Write, script: Script) -> bool:
    commands = [step for step in script if isinstance(step, Grade)]
    return file.name.startswith("out/") or any(file.name in step.words() for step in commands)


def main() -> int:
    parser = seeds.parser("python -m tests.grading.scripts", __doc__)
    parser.add_argument("--whole", action="store_true", help="shorten no script, which is faster")
    args = parser.parse_args()
    with graders.started() as trees:
        return seeds.play(args, functools.partial(first_violation, trees, not args.whole))


if __name__ == "__main__":
    sys.exit(main())
