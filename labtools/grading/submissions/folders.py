"""How well one folder fits a lab, by its name, the names of its programs, and their source."""

import functools
import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from labtools.catalog import DURABILITY, OPTIONAL, REPLICATION, REQUIRED, LabId, label
from labtools.datatypes.files import Unusable, check_depth, work_paths
from labtools.grading.loader import known, languages
from labtools.harness.lab import Signs

MAX_SOURCE = 400_000  # bytes read from a file
# Raft's labs have the same signs. Even an unfinished one has some of its words here.
_RAFT_WORDS: dict[LabId, str] = {
    6: "vote",
    REPLICATION: r"set_?val|rpc\s+set|repeated\s+[\w.]+\s+\w+\s*=|prev_?log|commit_?index",
    DURABILITY: r"compare_?and_?set|--data-dir",
}
_NO_LABELS = {str(lab): lab for lab in OPTIONAL}  # Users do not know these labs by their numbers.


class _Signs(Mapping[LabId, Signs]):
    """What identifies each lab that is known by now."""

    def __getitem__(self, lab: LabId) -> Signs:
        try:
            return known.signs_of(lab)
        except Unusable:
            raise KeyError(lab) from None

    def __iter__(self) -> Iterator[LabId]:
        return iter(known.ids())

    def __len__(self) -> int:
        return len(known.ids())


LABS = _Signs()


def _extends(lab: LabId, base: LabId) -> bool:
    """Tell whether a lab builds on another one, as lab 6c does on both 6b and 6."""
    if lab in OPTIONAL:
        return base in range(6, int(lab))
    return lab in LABS and LABS[lab].extends == label(base)


def _share_a_folder(first: LabId | None, second: LabId | None) -> bool:
    """Tell whether one of two labs extends the other."""
    if not first or not second:
        return False
    return _extends(first, second) or _extends(second, first)


@dataclass
class Found:
    """A lab in a submission.

    Args:
        scripts: the programs by role, relative to the folder. why: the reasons for this folder.
    """

    lab: LabId
    folder: Path
    scripts: dict[str, str]
    why: str
    score: int = 0
    others: list[Path] = field(default_factory=list)  # folders that would fit as well
    notes: list[str] = field(default_factory=list)  # reasons for the teacher to have a look


def lab_in_name(name: str) -> LabId | None:
    """Return the last number of a lab in a name or path, as in "lab3", "week 3" or "lab6b".

    The numbers 7 and 8 stay text, so that they equal neither lab 6b nor lab 6c.
    """
    form = r"(?:lab|week|assignment|hw|task|ex)[^\d/]{0,3}0*((?:\d+[-_ ]?b|6[-_ ]?c)(?![a-z])|\d+)"
    numbers = re.findall(form, name.lower())
    if not numbers:
        return None
    text = re.sub(r"[-_ ]", "", numbers[-1])
    digits = text.rstrip("bc")
    other = digits if digits in _NO_LABELS else int(digits)
    return next((lab for lab in LABS if label(lab) == text), other)


def exact_names(lab: LabId) -> dict[str, str]:
    """Return by role the sources that a lab's commands need; nothing for one of Python scripts."""
    known_lab = known.of_teacher(lab)
    if not known_lab or not known_lab.recipe:
        return {}
    return {role: name for role, name in known_lab.scripts.items() if name not in known_lab.given}


def _given_sources(lab: LabId) -> list[str]:
    """Return the sources that a teacher gives to the students."""
    known_lab = known.of_teacher(lab)
    if not known_lab:
        return []
    return [name for name in known_lab.given if name.endswith((*known_lab.suffixes, ".proto"))]


def read_folders(top: Path) -> dict[Path, Folder]:
    """Return all folders of a submission; raise Unusable if they are nested too deeply."""
    folders: dict[Path, Folder] = {}
    for path in work_paths(top):
        if not path.is_dir():
            folders[path.parent].read(path)
            continue
        check_depth(path.relative_to(top).parts)
        folders[path] = Folder(path, top)
        if path != top:
            folders[path.parent].children.append(folders[path])
    return folders


def is_source(path: Path) -> bool:
    generated = "_pb2" in path.name or path.name.startswith("._")  # by protoc, or by macOS
    return path.suffix in (".py", ".proto") and not generated and path.is_file()


def _labs_with_signs(text: str) -> set[LabId]:
    """Return the labs of which a source matches every sign."""
    labs = set()
    for number, lab in LABS.items():
        if lab.signs and all(has_sign(sign, text) for sign in lab.signs):
            labs.add(number)
    return labs


@functools.lru_cache(maxsize=256)  # The search for each lab asks about the same folders again.
def has_sign(sign: str, text: str) -> bool:
    return bool(re.search(sign, text, re.I))


class Folder:
    """The source files of one folder, and its subfolders."""

    def __init__(self, folder: Path, top: Path):
        self.folder = folder
        self.name = folder.relative_to(top).as_posix()
        self.number = lab_in_name(self.name)
        self.task: LabId | None = None  # the lab of its TASK.md
        self.is_starter = False  # If so, its name gives the lab, unless its source shows another.
        self.sources: dict[str, str] = {}
        self.files: set[str] = set()  # of any kind
        self.children: list[Folder] = []

    @functools.cached_property
    def named(self) -> LabId | None:
        """The lab that its name or its task tells. Ask only when all files have been read."""
        number = self.number
        # A course may call 6b its lab 7, but it may as well have any other lab in week 7.
        lab = _NO_LABELS.get(str(number))
        if lab and self.shows(6) and self.shows(lab) and not self.shows(lab + 1):
            number = lab
        # A student may begin lab 6b with a copy of all that is in lab 6.
        if _share_a_folder(self.task, number):
            return number
        return self.task or number

    def shows(self, lab: LabId) -> bool:
        """Tell whether it has words of this Raft lab, itself or in its packages."""
        if lab not in _RAFT_WORDS:
            return False
        # The .proto of lab 6c is given, and a comment may be about next week: neither shows work.
        names = (name for name in self.sources if lab != DURABILITY or name.endswith(".py"))
        code = (re.sub(r"(#|//).*", "", self.sources[name]) for name in names)
        if any(has_sign(_RAFT_WORDS[lab], text) for text in code):
            return True
        return any(child.shows(lab) for child in self.children if not child.is_whole_lab())

    def is_whole_lab(self) -> bool:
        """Tell whether it has all the programs of some lab."""
        return any(len(self.scripts(lab)) == len(LABS[lab].roles) for lab in REQUIRED)

    def continues(self, other: Folder, lab: LabId) -> bool:
        """Tell whether it is of a later week than another folder, and adds a further lab to it."""
        if not (self.number and other.number and int(self.number) > int(other.number)):
            return False
        sequels = (sequel for sequel in OPTIONAL if _extends(sequel, lab))
        return any(self.shows(sequel) and not other.shows(sequel) for sequel in sequels)

    def tree(self) -> list[Folder]:
        """Return this folder and all below it."""
        return [self, *(folder for child in self.children for folder in child.tree())]

    def has(self, name: str) -> bool:
        """Tell whether a file with this relative path is part of the submission."""
        path = self.folder / name
        tree = self.tree()
        return any(place.folder == path.parent and path.name in place.files for place in tree)

    def read(self, path: Path) -> None:
        """Take in a file of this folder, with its text if it is a source or a starter's task."""
        self.files.add(path.name)
        if not is_source(path) and path.name != "TASK.md":
            return
        data = languages.head(path, MAX_SOURCE)
        text = data.decode(json.detect_encoding(data), "replace")
        if is_source(path):
            self.sources[path.name] = text
            self.is_starter |= bool(self.number) and "# TODO milestone" in text
        elif "**R1.**" in text:
            title = text[: len("# Lab 6b ")]
            if lab := lab_in_name(title):
                self.task = lab
                self.is_starter = True

    def scripts(self, number: LabId) -> dict[str, str]:
        """Return the file that fits each role of a lab best, by role."""
        if exact := exact_names(number):
            return {role: name for role, name in exact.items() if self.has(name)}
        names = [name for name in self.sources if name.endswith(".py")]
        found = {}
        for role, aliases in LABS[number].roles.items():
            ranked = []
            for name in names:
                rank = self._rank(name, role, aliases, number)
                if rank is not None:
                    ranked.append((rank, name))
            if ranked:
                _, best = min(ranked)
                found[role] = best
        return found

    def _rank(self, name: str, role: str, aliases: tuple[str, ...], number: LabId) -> tuple | None:
        """Return how well a file's name fits a role, or None if it does not; less is better."""
        # The Cyrillic letter es looks like C, and shares its key.
        stem = name[:-3].replace("\u0421", "C").replace("\u0441", "c")
        numbered = re.match(r"(?:lab|week)\D*0*(\d+)", stem, re.I)
        foreign = bool(numbered and numbered[1] != label(number)[0])  # another lab's number
        if stem in (role, role.capitalize()):
            return (0, foreign)
        if stem.lower() in aliases:
            return (1 + aliases.index(stem.lower()), foreign)
        plain = re.sub(r"[^a-z]", "", stem.lower())
        if any(len(alias) > 2 and alias.replace("_", "") in plain for alias in aliases):
            return (20 + len(stem), foreign)
        return None

    def programs(self, number: LabId) -> dict[str, str]:
        """Return its scripts, and those in a subfolder for one role, such as server/server.py."""
        found = self.scripts(number)
        if exact_names(number):
            return found
        for child in self.children:
            for role, script in child.as_part(number, self).items():
                found.setdefault(role, f"{child.folder.name}/{script}")
        return {role: found[role] for role in LABS[number].roles if role in found}

    def fill_last_role(self, found: Found) -> None:
        """If one role has no program and one program has no role, put the two together."""
        absent = [role for role in LABS[found.lab].roles if role not in found.scripts]
        text = self.text(found.scripts)
        spare = [
            name
            for name in self.sources
            if name.endswith(".py")
            and name not in found.scripts.values()
            and not re.search(rf"\b(from|import) +{re.escape(name[:-3])}\b", text)
            and re.search(r"\b(argv|argparse|input|stdin)\b", self.sources[name])
        ]
        if len(absent) == 1 and len(spare) == 1:
            found.scripts[absent[0]] = spare[0]
            found.notes.append(f"{spare[0]} was taken for the {absent[0]}: no name fits that role")

    def as_part(self, number: LabId, parent: Folder) -> dict[str, str]:
        """Return its scripts if it is named after a role, and is no lab by itself."""
        name = self.folder.name.lower()
        roles = LABS[number].roles
        called = [role for role in roles if role in name]
        is_alike = self.named == parent.named or (self.number == parent.number and not self.task)
        if not (called or "worker" in name) or not (is_alike or self.named == number):
            return {}
        scripts = self.scripts(number)
        if len(called) == 1 and "main.py" in self.sources:
            scripts.setdefault(called[0], "main.py")
        # The server's folder may also have a helper such as client_handler.py.
        scripts = {
            role: script
            for role, script in scripts.items()
            if role in called or Path(script).stem.lower() in roles[role]
        }
        return scripts if len(scripts) < len(roles) else {}

    def parts(self, scripts: dict[str, str]) -> list[Folder]:
        """Return the subfolders that have some of these scripts."""
        used = {(self.folder / script).parent for script in scripts.values()}
        return [child for child in self.children if child.folder in used]

    def text(self, scripts: dict[str, str]) -> str:
        """Return the sources in this folder and beside these scripts."""
        places = self, *self.parts(scripts)
        texts = [source for place in places for source in place.sources.values()]
        others = (self.folder / name for name in scripts.values() if not name.endswith(".py"))
        texts += (languages.head(path, MAX_SOURCE).decode(errors="replace") for path in others)
        return "\n".join(texts)

    def as_lab(self, number: LabId) -> Found | None:
        """Return this folder as a lab, if there are enough reasons."""
        lab = LABS[number]
        scripts = self.programs(number)
        named = self.named == number
        related = named or _share_a_folder(self.named, number) or not lab.signs
        # Raft is the last lab, so a course with more labs than ours gives it a higher number.
        related |= self.named in _NO_LABELS and self.shows(6) and self.shows(number)
        only_wraps = not self.scripts(number) and len(self.parts(scripts)) < 2
        if only_wraps:
            return None
        text = self.text(scripts)
        labs = _labs_with_signs(text)
        is_starter = self.is_starter and (self.named in labs or not labs)
        if is_starter and not related:
            return None
        exact = all(
            Path(scripts.get(role, "")).stem.lower() in aliases[:2]
            for role, aliases in lab.roles.items()
        )
        # A lab without signs is told by the names of its programs alone.
        by_names = related and exact and not (labs and lab.signs)
        if not (number in labs or (is_starter and lab.signs) or by_names):
            return None
        reasons = list(self._reasons(number, text, has_signs=number in labs, has_names=exact))
        score = sum(points for points, _ in reasons)
        if len(scripts) == len(lab.roles):
            score += 1
        if languages.is_untouched(text):
            score -= 7
        needed = lab.needed or list(lab.roles)[:1]
        if any(role not in scripts for role in needed):
            score -= 20
        why = ", ".join(reason for _, reason in reasons)
        return Found(number, self.folder, scripts, why, score)

    def _reasons(
        self, number: LabId, text: str, has_signs: bool, has_names: bool
    ) -> Iterator[tuple[int, str]]:
        """Yield each reason to take this folder for a lab, after its points.

        Args:
            has_signs: `text`, its source, has all signs of the lab.
            has_names: its programs have the lab's usual names.
        """
        lab = LABS[number]
        if has_signs:
            yield 5, "what the source says"
        if self.named == number:
            by_task = self.task == number and self.number != number
            yield 3, "TASK.md" if by_task else "the number in the folder's name"
        # Without signs in the source, the folder's name and the given files tell more.
        given = _given_sources(number)
        if given and all(map(self.has, given)):
            yield 3, "the files that were given"
        if re.search(lab.topic, self.name.lower()):
            points = 2 if lab.signs else 5
            yield points, "a word in the folder's name"
        if has_names:
            yield 2, "the names of the programs"
        telling = re.search(lab.telling, text, re.I) if lab.telling else None
        if telling:
            yield 8, f"its {telling[0].lower()}"
