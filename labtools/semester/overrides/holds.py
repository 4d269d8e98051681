"""Say why a mark is held, and what releases it. gradebook/ holds the cells of a roster."""

import contextlib
import copy
from dataclasses import replace
from typing import NamedTuple

from labtools.catalog import LabId, label
from labtools.common.words import counted, with_commands
from labtools.grading.marks import Mark
from labtools.grading.reports import words
from labtools.grading.submissions import tables
from labtools.grading.submissions.packages import installable
from labtools.semester.overrides import matching
from labtools.semester.overrides.advice import Advice, Edit
from labtools.semester.overrides.files import in_brief
from labtools.semester.overrides.matching import Match
from labtools.semester.overrides.rows import apply_row, as_cell, as_shares
from labtools.semester.storage.record import Account, Run, Work

_ACCEPT = {"adjust": "0"}
_FREE = "If it costs nothing, or if Canvas's late policy or Moodle's grade penalties apply"


class Hold(NamedTuple):
    cause: str
    steps: str  # indented lines with rows to paste, or commands to run


def of_mark(account: Account, lab: LabId, advice: Advice, run: Run) -> Hold | None:
    """Return the first cause for which a mark is held. Settling it may bring up the next."""
    work = account.current[lab]
    mark = work.mark()
    if not mark.is_held:
        return None

    def grade_again(purpose: str) -> str:
        return with_commands(f"  {purpose}, run:", run.to_run([work]))

    if work.awaits_decision:
        cause, steps = _earlier_decisions(account, work, advice)
    elif work.needs_run and not work.has_points:
        cause = "the stored results do not tell the mark by your new options"
        steps = grade_again("To run the checks again")
    elif work.rival:
        cause = f"both {work.rival} and {work.receipt.name} are this student's"
        steps = grade_again("Take one of them out of the download, and then")
    elif causes := why_not_judged(mark):
        cause = f"not all checks were judged: {'; '.join(causes)}"
        row = advice.new_row(account, lab, {"points": as_cell(mark.lab.score)})
        own_points = advice.way("To decide yourself, with your own number under `points`", [row])
        steps = f"{grade_again('Once that cause is gone')}\n{own_points}"
    else:
        cause = lacks(mark)
        purpose = f"Supply that and grade again. Or, to accept {counted(mark.score, 'point')}"
        steps = advice.way(purpose, [advice.new_row(account, lab, _ACCEPT)])
    return Hold(f"Lab {label(lab)} is held: {cause}", steps)


def why_not_judged(mark: Mark) -> list[str]:
    lab = mark.lab
    undecided = (result for result in lab.results if result.test.test not in mark.override.points)
    unjudged = (result for result in undecided if result.status == "unjudged")
    return list(dict.fromkeys(words.cause(result.seen or lab.fault) for result in unjudged))


def lacks(mark: Mark) -> str:
    """Return the files and packages that a lab misses, in words."""
    packages = installable(mark.lab)
    parts = []
    if files := [name for name in mark.lacking if name not in packages]:
        parts.append(f"missing file: {', '.join(files)}")
    if packages:
        allow = "--with allows it, unless it is the student's own file"
        parts.append(f"a program cannot import {', '.join(packages)} ({allow})")
    return "; ".join(parts)


def _earlier_decisions(account: Account, latest: Work, advice: Advice) -> Hold:
    """Offer to carry the last decisions over to the latest submission, or to leave them behind."""
    lab = latest.lab
    places = {work: place for place, work in enumerate(account.works_on(lab))}
    own = advice.matches[account, lab]
    unsettled = matching.unsettled(own, latest)
    decided = filter(None, (found.work for found in unsettled))
    earlier = max(decided, key=lambda work: places.get(work, -1))
    last_decisions = [found for found in unsettled if found.work is earlier]
    carried = _carried_over(last_decisions, earlier, latest)
    team = _team(account, latest, advice, unsettled)

    if_so = []
    if_not = []
    for found in unsettled:
        numbered = [] if "work" in found.cells else [_with_number(found, found.row.cells, 1)]
        if_not += numbered
        can_move = found.number_of_latest and advice.students_of(found.row) == team
        if found in carried and can_move:
            if_so.append(_with_number(found, carried[found], found.number_of_latest))
            continue
        if_so += numbered
        if found in carried:
            if_so.append(advice.new_row(account, lab, carried[found]))
    if not matching.is_decided(own, latest):
        members = sorted(team, key=lambda member: member.name)
        if_not += [advice.new_row(member, lab, _ACCEPT) for member in members]

    rows = " and ".join(in_brief(found.row, found.cells) for found in last_decisions)
    mark = Mark(latest.result, latest.override)
    state = lacks(mark) or f"the checks give it {counted(latest.result.score, 'point')}"
    cause = f"your decision in {rows} is for an earlier submission than the latest"
    if latest.result.judged:
        cause += f" ({state})"
    if others := sorted(other.name for other in _also_released(lab, advice, unsettled) - team):
        cause += f". That row also holds {', '.join(others)}, so settle these marks together"
    if not carried:
        return Hold(cause, advice.way("To leave it with the earlier one", if_not))
    ways = advice.way("If it goes for the latest too", if_so), advice.way("If not", if_not)
    return Hold(cause, "\n".join(ways))


def _also_released(lab: LabId, advice: Advice, unsettled: list[Match]) -> set[Account]:
    """Return the students whose hold may end as soon as these rows get a number under `work`."""
    rows = {found.row for found in unsettled if "work" not in found.cells}
    released = set()
    for member in {member for row in rows for member in advice.students_of(row)}:
        own = advice.matches[member, lab]
        latest = member.current.get(lab)
        if latest and matching.is_decided(own, latest):
            held_by = {found.row for found in matching.unsettled(own, latest)}
            if held_by & rows:
                released.add(member)
    return released


def _with_number(found: Match, cells: tables.Row, number: int) -> Edit:
    return Edit(replace(found.row, cells=cells | {"work": str(number)}), is_new=False)


def _carried_over(decisions: list[Match], earlier: Work, latest: Work) -> dict[Match, tables.Row]:
    """Return the cells that mean the same for the latest submission, where its rows allow them."""
    carried = {}
    override = copy.deepcopy(latest.override)
    for found in decisions:
        cells = as_shares(found.cells, latest.lab, earlier.tests, latest.tests)
        with contextlib.suppress(ValueError):
            apply_row(cells, override, latest.lab, latest.tests)
            carried[found] = cells
    return carried


def _team(account: Account, latest: Work, advice: Advice, unsettled: list[Match]) -> set[Account]:
    """Return a whole group if one piece of advice settles all its members, or else the student."""
    lab = latest.lab
    members = advice.students_of(unsettled[0].row)
    rows = [found.row for found in advice.matches[account, lab]]
    for member in members:
        own = advice.matches[member, lab]
        has_same_rows = [found.row for found in own] == rows
        if not has_same_rows or not all(found.number_of_latest for found in own):
            return {account}
    return members


def of_lateness(account: Account, lab: LabId, advice: Advice) -> Hold | None:
    """Return the rows that settle a late submission. Lateness itself holds no mark."""
    work = account.current[lab]
    mark = work.mark()
    if not work.receipt.late or mark.is_reviewed or mark.override.adjust or mark.state == "absent":
        return None
    penalty = advice.new_row(account, lab, {"adjust": "-10%", "comment": "Late"})
    ways = [advice.way("For a penalty, with your own share under `adjust`", [penalty])]
    # A comment would also settle a resemblance. In a held mark, this row may accept a missing file.
    if not mark.is_held:
        accepted = advice.new_row(account, lab, _ACCEPT)
        ways.append(advice.way(_FREE, [accepted]))
    return Hold(f"Lab {label(lab)} was handed in late", "\n".join(ways))
