"""Leave a student's marked labs alone when a download without --labs brings a new lab.

Students may hand in their whole repository each week. An edit of last week's lab is then no
resubmission, which would replace the mark or hold it back.
"""

from collections.abc import Iterator

from labtools.catalog import LabId, label
from labtools.common.words import some
from labtools.semester.downloads.hand_ins import HandIn
from labtools.semester.storage.record import NOTHING, PROGRAMS, Account


def pass_over(hand_ins: list[HandIn]) -> None:
    """Fill in `passed_over` of each submission. The record must not have its labs yet."""
    for hand_in in hand_ins:
        labs = [lab for lab in hand_in.labs if hand_in.of(lab).content != NOTHING]
        if len(labs) > 1:
            _pass_over_in(hand_in, labs)


def _pass_over_in(hand_in: HandIn, labs: list[LabId]) -> None:
    pairs = [(account, lab) for lab in labs for account, _ in hand_in.members_in(lab)]
    brings_new_lab = any(_is_new(account, hand_in, lab) for account, lab in pairs)
    for account, lab in pairs:
        if not _is_marked(account, lab):
            continue
        # The record keeps this, since the other lab is no longer new when the run is repeated.
        passed_over = account.current[lab].passed_over
        programs = hand_in.of(lab).programs
        if brings_new_lab and programs not in passed_over:
            passed_over.append(programs)
        if programs in passed_over:
            hand_in.passed_over.add((account, lab))


def _is_new(account: Account, hand_in: HandIn, lab: LabId) -> bool:
    has_had_programs = any(work.content == PROGRAMS for work in account.works_on(lab))
    is_known = has_had_programs or _is_marked(account, lab)
    return hand_in.of(lab).content == PROGRAMS and not is_known


def _is_marked(account: Account, lab: LabId) -> bool:
    """Tell whether a lab has a mark for the student's own programs, or from the teacher."""
    if lab not in account.current:
        return False
    work = account.current[lab]
    mark = work.mark()
    if work.awaits_decision or work.needs_run or mark.state == "overridden":
        return True
    return mark.is_given and work.content == PROGRAMS


def notices(changed: dict[LabId, list[str]]) -> Iterator[str]:
    """Yield a line for each lab in which the changes of some students were passed over."""
    for lab, names in changed.items():
        yield (
            f"Lab {label(lab)} keeps its marks for {some(names)}: it has changed, but came in "
            "together with a new lab. To count the changes as resubmissions, name it in --labs"
        )
