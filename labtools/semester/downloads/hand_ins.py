"""The submissions in SUBS: which labs each has, whose it is, and which of its labs to grade."""

import hashlib
import tempfile
from collections import defaultdict
from dataclasses import dataclass, field, replace
from pathlib import Path

from labtools.catalog import OPTIONAL, REQUIRED, LabId, label
from labtools.datatypes.files import LITTER, is_library, work_files
from labtools.datatypes.results import LabResult
from labtools.datatypes.simulations import Simulation
from labtools.grading import submissions
from labtools.grading.engine.grade import seed_of
from labtools.grading.engine.load import unjudged_if_busy
from labtools.grading.engine.options import Options
from labtools.grading.loader import known, languages
from labtools.grading.marks import Mark
from labtools.grading.reports import words
from labtools.grading.submissions import Found, Submission, Unusable
from labtools.grading.submissions.folders import MAX_SOURCE
from labtools.grading.submissions.packages import installable
from labtools.semester.downloads import programs, starters
from labtools.semester.downloads.sources import own_files, source_of, sources_among
from labtools.semester.inputs.splitting import Roster
from labtools.semester.overrides.applying import not_handed_in
from labtools.semester.overrides.rows import read_map
from labtools.semester.recorded_marks import safety_violations, upgrades
from labtools.semester.storage import basis
from labtools.semester.storage.record import (
    NOTHING,
    PROGRAMS,
    STARTER,
    Account,
    Run,
    Semester,
    Work,
)
from labtools.semester.students.accounts import Directory, Members

_MAX_SOURCES = 30  # files of a submission that are compared with others
_WITHDRAWN = "its earlier mark is withdrawn; an import does not erase it, so clear it in the LMS"


@dataclass
class Files:
    """What a submission has of one lab."""

    content: int = NOTHING
    digest: str = ""  # in a lab that is more than Python, "+" and that of its packages follow
    sources: dict[str, str] = field(default_factory=dict)
    seed: int | None = None
    has_rival: bool = False  # another folder would fit as well
    is_begun: bool = False  # It is a starter, but its first milestone is done.
    programs: str = ""  # their digest; see programs.py
    by_name: dict[str, str] = field(default_factory=dict)  # the digest of each file
    of_programs: set[str] = field(default_factory=set)  # the names of those that `programs` has


@dataclass
class HandIn:
    """A submission on its way into the record."""

    submission: Submission
    upload: str = ""  # its digest
    fault: str = ""  # why it cannot be read
    files: dict[LabId, Files] = field(default_factory=dict)  # of the labs that it has
    others: list[LabId] = field(default_factory=list)  # that it has, but this run leaves out
    labs: list[LabId] = field(default_factory=list)  # that its download is for
    members: Members = field(default_factory=list)
    mapped: dict[LabId, str] = field(default_factory=dict)
    works: list[tuple[Account, Work]] = field(default_factory=list)  # its labs that count
    doubts: list[tuple[str, str]] = field(default_factory=list)  # see Run.doubts
    members_by_lab: dict[LabId, Members] = field(default_factory=dict)  # if a group has changed
    mapped_in_vain: set[LabId] = field(default_factory=set)  # It lacks the map's folder for these.
    # The labs whose folder in a remembered map is unchanged, though a new upload has another.
    changed_elsewhere: list[LabId] = field(default_factory=list)
    passed_over: set[tuple[Account, LabId]] = field(default_factory=set)  # see earlier_labs.py

    def of(self, lab: LabId) -> Files:
        return self.files.get(lab, Files())

    @property
    def labs_with_programs(self) -> set[LabId]:
        return {lab for lab in self.labs if self.of(lab).content == PROGRAMS}

    def members_in(self, lab: LabId) -> Members:
        return self.members_by_lab.get(lab, self.members)

    def has_lost(self, lab: LabId) -> bool:
        """Tell whether only an earlier grader has found a lab in these very files."""
        return lab not in self.files and any(
            work.upload == self.upload
            and work.result.seed is not None
            and not work.basis.get(basis.OVERRIDE)
            for account, _ in self.members
            for work in account.works_on(lab)[-1:]
        )

    def doubt(self, account: Account, lab: LabId, text: str) -> None:
        self.doubts.append((account.name, f"Lab {label(lab)}: {text}"))

    def outdated(
        self, semester: Semester, options: Options, packages: list[str], new_marks: bool = False
    ) -> list[LabId]:
        """Return the labs that have no result by today's rubric, grader and overrides."""
        labs = set()
        for account, work in self.works:
            if (
                not work.result.judged
                or work.needs_run
                or basis.basis(work.lab, options, packages).items() - work.basis.items()
                or (new_marks and basis.KEPT in work.basis)
                or account.name in semester.to_regrade
            ):
                labs.add(work.lab)
        if self.submission.fault:
            return []  # The engine would grade the files that are left, and so give a wrong mark.
        return [lab for lab in self.labs if lab in labs]

    def record(
        self,
        results: list[LabResult],
        options: Options,
        packages: list[str],
        sandbox: str,
        new_marks: bool = True,
    ) -> list[Account]:
        """Give its labs their results, unless old marks are to stay; return their accounts."""
        by_lab = {result.lab: result for result in results}
        for account, work in self.works:
            result = by_lab.get(work.lab)
            if not result:
                continue
            result = unjudged_if_busy(result)
            if _is_skipped(work, result):
                why = "there is only a starter with open gaps"
                result = not_handed_in(work.lab, options.tests(work.lab), why)
            today = basis.basis(work.lab, options, packages)
            checks = basis.checks(work.lab, options)
            result = safety_violations.with_earlier(result, account, work, today, checks)
            if result.has_run and work.basis.get(basis.OVERRIDE) == today[basis.OVERRIDE]:
                result = replace(result, simulation=work.result.simulation)
            new = Mark(result, work.override)
            is_worse = work.result.judged and not result.judged
            # Points for each check make a mark even before the first result, which must be stored.
            has_result = work.basis or work.result.judged
            if is_worse or (has_result and account.mark(work.lab).judged and not new.judged):
                self.doubt(account, work.lab, f"could not be graded again ({_why_unjudged(new)})")
            elif not new_marks and upgrades.is_to_keep(work, result, today):
                upgrades.keep(work, result, today)
                work.needs_run = work.has_other_total = False
            else:
                if account.mark(work.lab).is_given and not new.is_given:
                    result = replace(result, notes=[*result.notes, _WITHDRAWN])
                work.result = result
                work.sandbox = sandbox
                work.basis = today
                work.checks = checks
                work.needs_run = work.has_other_total = False
        accounts = {account.name: account for account, _ in self.works}
        return list(accounts.values())

    def needs_search(
        self, semester: Semester, lab: LabId, options: Options, packages: list[str]
    ) -> bool:
        """Tell whether it has this lab, and today's simulation has yet to search that."""
        if self.submission.fault:
            return False
        today = basis.of_search(lab, options, packages)
        for account, work in self.works:
            if work.lab == lab and work.result.has_run:
                searched = work.result.simulation
                is_current = searched and searched.is_final and searched.basis == today
                if not is_current or account.name in semester.to_regrade:
                    return True
        return False

    def record_search(
        self, lab: LabId, simulation: Simulation, options: Options, packages: list[str]
    ) -> list[Account]:
        """Give a lab the result of its search; return the accounts that have this lab."""
        simulation = replace(simulation, basis=basis.of_search(lab, options, packages))
        works = {account: work for account, work in self.works if work.lab == lab}
        for work in works.values():
            earlier = work.result.simulation
            # A search that was broken off erases no result.
            if simulation.is_final or not (earlier and earlier.is_final):
                work.result = replace(work.result, simulation=simulation)
        return list(works)


def _why_unjudged(mark: Mark) -> str:
    seen = next((row.seen for row in mark.graded.results if row.status == "unjudged"), "")
    why = words.cause(seen) or f"a program cannot import {', '.join(mark.lacking)}"
    if packages := installable(mark.graded):
        why += f"; if you know and allow it, add --with {' '.join(packages)}"
    return why


def _is_skipped(work: Work, result: LabResult) -> bool:
    """Tell whether an optional lab is there only because the kit has its starter."""
    if work.lab not in OPTIONAL or not result.judged or result.score:
        return False
    # Milestone 1 is open also in a finished lab whose author has forgotten to copy election.py.
    code = "".join(work.sources.values())
    return all(languages.OPEN_GAP[".py"].format(number) in code for number in (1, 2))


def receive(roster: Roster, directory: Directory, labs: list[LabId]) -> list[HandIn]:
    """Return the submissions with their labs and their students.

    A download is for those of `labs` that one of its submissions has. If it has none, it is for
    the labs of the other downloads, or else for `labs` if these are not all six.
    """
    downloads = defaultdict(list)
    for submission in roster.submissions.values():
        hand_in = HandIn(submission, submissions.digest(submission.path))
        _scan(hand_in, labs)
        downloads[submission.receipt.place].append(hand_in)
    everything = [hand_in for download in downloads.values() for hand_in in download]
    otherwise = labs_in(everything, labs)
    if not otherwise and labs != list(REQUIRED):
        otherwise = labs
    for download in downloads.values():
        due = labs_in(download, labs) or otherwise
        members = directory.of_download([hand_in.submission for hand_in in download], due)
        for hand_in, own in zip(download, members, strict=True):
            hand_in.members = own
            hand_in.labs = [lab for lab in labs if lab in due or hand_in.has_lost(lab)]
    return everything


def follow_maps(
    semester: Semester, run: Run, hand_ins: list[HandIn], maps: dict[LabId, Path]
) -> None:
    """Scan the submissions that a lab's map names again, with the folders that it gives."""
    roster = semester.roster()
    for hand_in in hand_ins:
        for lab in hand_in.labs:
            for account, receipt in hand_in.members_in(lab):
                roster.submissions[account.name].receipts[lab] = receipt
    for path in dict.fromkeys(maps.values()):
        for (name, lab), folder in read_map(path, roster).items():
            if maps.get(lab) != path:
                continue
            account = semester.accounts[name]
            own = [hand_in for hand_in in hand_ins if account in dict(hand_in.members_in(lab))]
            for hand_in in own:
                _follow_row(hand_in, account, lab, folder, run.labs, "map" in run.remembered)


def _follow_row(
    hand_in: HandIn,
    account: Account,
    lab: LabId,
    folder: str,
    labs: list[LabId],
    is_remembered: bool,
) -> None:
    """Follow a row. A remembered map may be of a download that had another layout."""
    is_due = lab in hand_in.labs
    if is_remembered and not is_due and _is_for_other_labs(hand_in, account, lab):
        return
    tried = replace(hand_in, mapped=hand_in.mapped | {lab: folder})
    _scan(tried, labs)
    if is_remembered and lab in tried.mapped_in_vain:
        return
    if is_remembered and _has_changed_elsewhere(hand_in, tried.of(lab), account, lab):
        hand_in.changed_elsewhere.append(lab)
    # The row may be about another week's download.
    if is_due or lab in tried.files:
        hand_in.mapped = tried.mapped
        hand_in.files = tried.files
        due = {*hand_in.labs, *tried.mapped}
        hand_in.labs = [allowed for allowed in labs if allowed in due]


def _is_for_other_labs(hand_in: HandIn, account: Account, lab: LabId) -> bool:
    """Tell whether a submission has other labs, and this lab came in with another upload.

    A student may call a folder `final` in every week.
    """
    uploads = {work.upload for work in account.works_on(lab)}
    return bool(hand_in.files and uploads) and hand_in.upload not in uploads


def _has_changed_elsewhere(hand_in: HandIn, mapped: Files, account: Account, lab: LabId) -> bool:
    """Tell whether a new upload has the recorded files in the map's folder, and others too."""
    last = account.current.get(lab)
    if not last or last.upload == hand_in.upload:
        return False
    return mapped.digest == last.digest and hand_in.of(lab).digest not in ("", last.digest)


def scan_all(roster: Roster) -> list[HandIn]:
    """Return the submissions with all known labs that they have, but without their students."""
    hand_ins = []
    for submission in roster.submissions.values():
        hand_in = HandIn(submission, submissions.digest(submission.path))
        _scan(hand_in, known.ids())
        hand_ins.append(hand_in)
    return hand_ins


def labs_in(hand_ins: list[HandIn], labs: list[LabId]) -> list[LabId]:
    """Return the labs that some submission has. A kit's untouched starters count last."""

    def content(files: Files) -> int:
        return PROGRAMS if files.is_begun else files.content

    most = {}
    for lab in labs:
        most[lab] = max(content(hand_in.of(lab)) for hand_in in hand_ins)
    best = max(most.values(), default=NOTHING)
    return [lab for lab in labs if most[lab] == best and best != NOTHING]


def _scan(hand_in: HandIn, labs: list[LabId]) -> None:
    hand_in.fault = hand_in.submission.fault
    hand_in.files = {}
    if hand_in.fault:
        return
    with tempfile.TemporaryDirectory(prefix="unpacked-") as scratch:
        try:
            top = submissions.unpack(hand_in.submission.path, Path(scratch)).folder.resolve()
            mapped = {lab: path for lab, path in hand_in.mapped.items() if (top / path).is_dir()}
            hand_in.mapped_in_vain = hand_in.mapped.keys() - mapped.keys()
            found = submissions.find(top, mapped)
            places = [found_lab.folder for found_lab in found.values()]
            hand_in.files = {lab: _read(found[lab], places) for lab in labs if lab in found}
            hand_in.others = [lab for lab in found if lab not in labs]
        except (Unusable, OSError) as error:
            hand_in.fault = str(error)


def _read(found: Found, lab_folders: list[Path]) -> Files:
    by_name = {}
    is_built = bool(known.get(found.lab).lab.build)
    for path in work_files(found.folder):
        # No check gets a compiled file, so it does not make a submission new.
        if is_built and languages.is_compiled(path):
            continue
        name = path.relative_to(found.folder).as_posix()
        # An archive has been unpacked beside itself, and its bytes differ each time it is packed.
        is_archive = path.with_name(f"{path.name}-unpacked").is_dir()
        # A file manager writes these when the teacher only looks into a folder.
        is_litter = path.name in LITTER or path.name.startswith((".DS_Store", "._"))
        if not (is_archive or is_litter):
            by_name[name] = submissions.digest(path)
    own_paths = own_files(found.folder, set(lab_folders) - _homes(found))
    sources = _sources(found, own_paths)
    libraries = _of_libraries(found)
    code, build_files = programs.files_of(found, own_paths)
    return Files(
        content=STARTER if starters.is_starter(found, sources) else PROGRAMS,
        digest=digest_of(by_name) + libraries,
        sources=sources,
        seed=seed_of(found),
        has_rival=bool(found.others),
        is_begun=starters.has_only_copied_lab_6(sources),
        programs=programs.digest(found, code, build_files) + libraries,
        by_name=by_name,
        of_programs={path.relative_to(found.folder).as_posix() for path in code | build_files},
    )


def digest_of(by_name: dict[str, str]) -> str:
    """Return one digest for those of several files."""
    return hashlib.sha256("".join(map(ascii, by_name.items())).encode()).hexdigest()


def _homes(found: Found) -> set[Path]:
    """Return the folders that a lab's programs are in."""
    return {(found.folder / script).parent for script in found.scripts.values()}


def _of_libraries(found: Found) -> str:
    """Return the suffix of a lab's digest: a hash of its installed packages, if it may have any."""
    if not known.get(found.lab).recipe:
        return ""
    digests = []
    for path in work_files(found.folder, libraries=True):
        name = path.relative_to(found.folder).as_posix()
        if is_library(name):
            digests.append((name, submissions.digest(path)))
    return "+" + basis.hashed(digests)


def have_other_libraries(digest: str, other: str) -> bool:
    """Tell whether two labs differ in their packages, which the digest of an upload leaves out."""
    _, _, libraries = digest.partition("+")
    _, _, other_libraries = other.partition("+")
    return bool(libraries and other_libraries) and libraries != other_libraries


def _sources(found: Found, own_paths: list[Path]) -> dict[str, str]:
    """Return a lab's sources by name. Of too many, those beside its programs come first."""
    homes = _homes(found)
    paths = sources_among(own_paths, known.get(found.lab).suffixes)
    paths = [path for path in paths if path.stat().st_size <= MAX_SOURCE]
    paths.sort(key=lambda path: path.parent not in homes)
    return {
        path.relative_to(found.folder).as_posix(): source_of(path) for path in paths[:_MAX_SOURCES]
    }
