"""Find the accounts of a class that has a list with logins.

An account belongs to a row's student, and has the login as the alias `@login`. A folder whose
owner is unclear gets an account of its own, which joins its owner's once the roster names one.
"""

from collections.abc import Collection
from dataclasses import replace
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.grading.submissions import Student, Submission, Unusable
from labtools.semester.inputs import identity
from labtools.semester.inputs.class_lists import Line
from labtools.semester.inputs.exports import MOODLE
from labtools.semester.inputs.splitting import Roster
from labtools.semester.storage.record import NOTHING, Account, Run, Semester, Work
from labtools.semester.students import merging
from labtools.semester.students.accounts import Directory, Members, add_aliases, removal
from labtools.semester.students.clones import Clones, Owner, slug

_FORM = "ASSIGNMENT-submissions/ASSIGNMENT-LOGIN"


class ClassroomDirectory(Directory):
    """Also knows folders by a login in their name, and tells the run what is unclear."""

    def __init__(self, semester: Semester, run: Run, roster: Roster) -> None:
        super().__init__(semester, run.class_list)
        self._notices = run.notices
        folders = [*map(_folder_of, roster.submissions.values())]
        works = [work for account in semester for work in account.works]
        folders += map(_recorded_folder, works)
        self._of_teams = {work.receipt.name for work in works if work.receipt.group}
        self._names = {name.lower() for _, name in folders}
        self._clones = Clones(self._lines, folders)
        self._enrol_known()
        for account in semester:
            if account.works and account.student == Student(account.works[0].receipt.name):
                self._join_its_owner(account)

    def _enrol_known(self) -> None:
        for line in self._lines:
            if account := self._known(line, ""):
                self._point_out_new_login(account, line)
                self.of_line(line)
        for line in self._lines:
            tag = f"@{line.login.lower()}"
            holders = [account for account in self._semester if tag in account.aliases]
            for account in holders:
                own_row = self._row_of(account)
                if own_row and own_row.login.lower() == line.login.lower():
                    continue
                if not own_row and not line.account:
                    if len(holders) == 1 and self._is_renamed(account, line):
                        self._enrol(account, line)
                elif account.works and _is_login(line, account):
                    self._notices.append(
                        f"{line.login} is now linked to {line.student.name}, so {account.name} may "
                        f"have another student's marks: {removal(account)}, and give the earlier "
                        "assignments again"
                    )
                elif not account.works:
                    account.aliases = sorted({*account.aliases} - line.aliases)

    def _point_out_new_login(self, account: Account, line: Line) -> None:
        """Add a notice if only the name shows that a new login is the same student's."""
        has_key = not all(map(identity.is_placeholder, (line.student.id, line.student.email)))
        if has_key or not line.login or line.aliases <= set(account.aliases):
            return
        logins = (alias[1:] for alias in account.aliases if alias.startswith("@"))
        used = [login for login in logins if _has_handed_in_as(account, login)]
        if used and line.login.lower() not in used:
            self._notices.append(
                f"{line.student.name} has the login {line.login}, and gets the marks of {used[0]}. "
                f"If they are two students, {removal(account)}, and give the earlier assignments "
                "again"
            )

    def _is_renamed(self, account: Account, line: Line) -> bool:
        """Tell whether a row with an account's login is that student's, under an edited name."""
        known = account.student
        student = line.student
        rows = [other for other in self._lines if other.login.lower() == line.login.lower()]
        if len(rows) > 1:
            return False
        # GitHub Classroom's identifier serves both as the name and as the id or email address.
        has_other_id = student.id != student.name and self._has_other_id(account, student, "")
        has_other_email = student.email != student.name and self._has_other_email(
            account, student.email
        )
        is_alike = identity.names_agree(known.name, student.name)
        if has_other_id and not is_alike:
            return False
        if has_other_email and not identity.names_overlap(known.name, student.name):
            return False
        if _is_login(line, account):
            return True
        # The cell may be a remark such as "ask again", which several students get in turn.
        return is_alike and not identity.is_placeholder(line.login)

    def _row_of(self, account: Account) -> Line | None:
        return next((line for line in self._lines if line.account == account.name), None)

    def _owners(self, parent: str, name: str) -> list[Owner]:
        owners = self._clones.owners(parent, name)
        if name in self._of_teams:  # Today's roster may lack the team, and have such a user.
            return [owner for owner in owners if owner.team]
        # A teacher's own folder may have one student's login, and another's name.
        others = [Owner([line]) for line in self._lines_called(name)]
        if not owners or any(owner in others for owner in owners):
            return owners
        return owners + others

    def _members(
        self, submission: Submission, labs: Collection[LabId], namesakes: set[str], has_groups: bool
    ) -> Members:
        if submission.lms:
            return super()._members(submission, labs, namesakes, has_groups)
        parent, name = _folder_of(submission)
        owners = self._owners(parent, name)
        repeaters = self._clones.repeaters(parent, name)
        whose = " or ".join(map(str, owners + repeaters))
        if len(owners) == 1:
            if repeaters and name.lower().rpartition("-")[0] not in self._names:
                self._notices.append(
                    f"{name} counts for {owners[0]}: make sure that it is not a second "
                    f"repository of {repeaters[0]}"
                )
            return self._of_owner(submission, owners[0])
        if owners and self._lines_called(name):
            raise Unusable(f"{name} may belong to {whose}: rename it to {_FORM}")
        members = super()._members(submission, labs, namesakes, has_groups)
        if not any(self._row_of(account) for account, _ in members):
            why = f"may belong to {whose}" if whose else f"fits nobody in the roster as {_FORM}"
            self._notices.append(
                f"{name} {why}, so it has a row of its own. If the roster lacks its login or "
                "team, give a newer one. Otherwise correct the names of the folder and its parent, "
                f"and {removal(members[0][0])}"
            )
        return members

    def _of_owner(self, submission: Submission, owner: Owner) -> Members:
        accounts = list(map(self.of_line, owner.lines))
        name = submission.receipt.name
        if owner.team:
            team = owner.team, slug(owner.team)
            return self._group(submission, name, [(account, "") for account in accounts], team)
        [account] = accounts
        add_aliases(account, {name})
        id_ = "" if account.lms == MOODLE else account.student.id
        return [(account, replace(submission.receipt, lms=account.lms, id=id_))]

    def _join_its_owner(self, folder: Account) -> None:
        """Merge the account of a folder whose owner was unclear into that of its student.

        A team's account is merged only once SUBS has its folder again, since this roster may
        have other teams.
        """
        owners = self._owners(*_recorded_folder(folder.works[0]))
        if len(owners) != 1 or owners[0].team or self._row_of(folder):
            return
        account = self.of_line(owners[0].lines[0])
        earlier = account.current
        merged = {(work.lab, work.receipt.name, work.upload) for work in account.works}
        # An earlier run may have merged some labs, and was then killed.
        works = folder.current.values()
        new = [work for work in works if (work.lab, work.receipt.name, work.upload) not in merged]
        merging.merge(self._semester, account, folder, [work.lab for work in new])
        for work in new:
            own = earlier.get(work.lab)
            if own and NOTHING not in (own.content, work.content):
                self._notices.append(
                    f"{account.name}: Lab {label(work.lab)} is in {own.receipt.name} and in "
                    f"{folder.name}; {account.current[work.lab].receipt.name} counts, as "
                    f"submission {len(account.works_on(work.lab))}"
                )


def _folder_of(submission: Submission) -> tuple[str, str]:
    return submission.path.parent.resolve().name, submission.receipt.name


def _recorded_folder(work: Work) -> tuple[str, str]:
    return Path(work.receipt.place).name, work.receipt.name


def _is_login(line: Line, account: Account) -> bool:
    """Tell whether GitHub, or a folder of an account, shows that a row's login is a real one."""
    is_linked = line.github_id.isdigit() and not identity.is_placeholder(line.github_id)
    if is_linked and not identity.is_placeholder(line.login):
        return True
    return _has_handed_in_as(account, line.login)


def _has_handed_in_as(account: Account, login: str) -> bool:
    """Tell whether one of an account's submissions was called LOGIN or ASSIGNMENT-LOGIN."""
    names = (f"-{work.receipt.name.lower()}" for work in account.works)
    return any(name.endswith(f"-{login.lower()}") for name in names)
