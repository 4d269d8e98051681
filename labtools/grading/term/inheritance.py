"""Which download each download follows, for the options that were not typed for it.

So a corrected rubric of the class also holds for an appeal, while that of a resit changes no
earlier download. A download keeps the options of its last run, since these tell how its marks came
about. Those of its next run are looked up here. Downloads follow each other only within one lab.
"""

from collections import Counter
from dataclasses import replace
from typing import Any

from labtools.catalog import LabId
from labtools.grading.submissions import rubrics
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.record import Term
from labtools.grading.term.saved_settings import Download, LabOptions, SavedSettings


def next_options(saved: SavedSettings, download: Download, lab: LabId) -> LabOptions:
    """Return the options that a download gets for a lab in its next run."""
    followed = {}
    for name in download.follows.get(lab, {}):
        source = download
        while digest := source.follows.get(lab, {}).get(name):
            source = saved.downloads[digest]
        followed[name] = getattr(source.of_labs[lab], name)
    return replace(download.of_labs[lab], **followed)


def sources(
    saved: SavedSettings, term: Term, lab: LabId, options: LabOptions, among: list[str]
) -> dict[str, str]:
    """Return for each of a lab's options the download that has it; of several, the largest.

    The largest is that of the class, and not an appeal that has only inherited the same value.
    """
    counting = Counter(account.current[lab].download for account in term if lab in account.current)
    handed_in = Counter(work.download for account in term for work in account.works_on(lab))
    candidates = [digest for digest in among if lab in saved.downloads[digest].of_labs]
    candidates.sort(key=lambda digest: (counting[digest], handed_in[digest]), reverse=True)
    found: dict[str, str] = {}
    for digest in candidates:
        theirs = next_options(saved, saved.downloads[digest], lab)
        for name, value in vars(options).items():
            if name not in found and _is_same(name, lab, value, getattr(theirs, name)):
                found[name] = digest
    return found


def earlier_versions(saved: SavedSettings, term: Term, hand_ins: list[HandIn]) -> set[str]:
    """Return the downloads most of whose submissions these are, as before a late student came."""
    unchanged = set()
    for hand_in in hand_ins:
        for account, _ in hand_in.members:
            for work in account.works:
                files = hand_in.files.get(work.lab)
                if work.upload == hand_in.upload or (files and files.digest == work.digest):
                    unchanged.add(work)
    versions = set()
    for digest, lab in {(work.download, work.lab) for work in unchanged}:
        if digest not in saved.downloads:
            continue
        # Of a download that has grown, most submissions may still name an earlier version.
        digests = {digest, *saved.downloads[digest].includes}
        works = {work for account in term for work in account.works_on(lab)}
        works = {work for work in works if work.download in digests}
        if len(works & unchanged) > len(works) / 2:
            versions |= digests
    return versions


def take_followers(saved: SavedSettings, digest: str, lab: LabId) -> None:
    """Let those that follow a download's earlier versions follow it, where its options differ.

    This makes no cycle, since a download has the same value as those that it follows.
    """
    download = saved.downloads[digest]
    options = vars(next_options(saved, download, lab))
    for follower in saved.downloads.values():
        follows = follower.follows.get(lab, {})
        for name in [name for name in follows if follows[name] in download.includes]:
            before = getattr(next_options(saved, follower, lab), name)
            if not _is_same(name, lab, before, options[name]):
                follows[name] = digest


def _is_same(name: str, lab: LabId, one: Any, other: Any) -> bool:
    if name == "rubric" and one and other and one != other:  # It may be edited for another lab.
        return bool(one.path == other.path) and rubrics.have_same_rows(lab, one.copy, other.copy)
    return bool(one == other)
