"""The tutorial: a reader who follows a chapter sees what it shows, in a clone and in a kit."""

import re
import shutil

import pytest

from labtools.__main__ import main
from labtools.catalog import REPLICATION, plain_folder, slug
from labtools.course.starter import starter
from labtools.course.tutorial import CHAPTERS, SOURCE
from labtools.grading.submissions import find
from tests.grading.scripted import write_rubric
from tests.support import chromium
from tests.support.edits import copy_to_edit
from tests.support.links import broken_links
from tests.tutorial.reader import Reader, as_in_a_clone

BROWSER = chromium.needs_browser()
MOST_LINES = 5  # of a task's solution in one chapter, as docs/teachers/course.md promises


def browser_for(request, chapter):
    return request.getfixturevalue("browser") if "--watch" in chapter.read_text("utf-8") else None


def chapters_of(kit):
    return sorted(path.name for path in kit.glob("tutorial/*.md"))


@pytest.mark.parametrize(
    "lab",
    [
        1,
        pytest.param(5, marks=BROWSER),
        pytest.param(6, marks=BROWSER),
        pytest.param(REPLICATION, marks=BROWSER),
    ],
    ids=slug,
)
def test_a_chapter_runs_in_a_clone(request, spawn, tmp_path, lab):
    chapter = SOURCE / CHAPTERS[lab]
    variables = as_in_a_clone(tmp_path)
    Reader(tmp_path, spawn, browser_for(request, chapter), variables).follow(chapter)


@pytest.mark.parametrize(
    "lab",
    [
        1,
        pytest.param(5, marks=BROWSER),
        pytest.param(6, marks=BROWSER),
        pytest.param(REPLICATION, marks=BROWSER),
    ],
    ids=slug,
)
def test_a_chapter_runs_in_a_kit_whose_lab_is_solved(request, spawn, tmp_path, lab):
    main(["kit", str(tmp_path), "--labs", "1,5,6,6b"])
    copy_to_edit(plain_folder(lab), tmp_path / slug(lab), dirs_exist_ok=True)
    chapter = tmp_path / "tutorial" / CHAPTERS[lab]
    Reader(tmp_path, spawn, browser_for(request, chapter)).follow(chapter)


def test_a_kit_has_the_chapters_of_its_labs_and_all_that_they_link_to(tmp_path):
    main(["kit", str(tmp_path / "all"), "--labs", "1,2,5,6,6b"])
    assert chapters_of(tmp_path / "all") == sorted(path.name for path in SOURCE.glob("[0-9]*.md"))
    for page in tmp_path / "all/README.md", *tmp_path.glob("all/tutorial/*.md"):
        assert not broken_links(page)
        assert not re.search(r"lab0\d_|\$ labs |<!--", page.read_text("utf-8"))
    for picture in SOURCE.glob("*.png"):
        assert (tmp_path / "all/tutorial" / picture.name).read_bytes() == picture.read_bytes()

    main(["kit", str(tmp_path / "some"), "--labs", "2,5"])
    assert chapters_of(tmp_path / "some") == ["2-ring.md"]
    assert "(tutorial/2-ring.md)" in (tmp_path / "some/README.md").read_text("utf-8")

    main(["kit", str(tmp_path / "none"), "--labs", "2"])
    assert not (tmp_path / "none/tutorial").exists()
    assert "tutorial" not in (tmp_path / "none/README.md").read_text("utf-8").lower()


def test_a_kit_lacks_a_chapter_whose_check_is_not_in_its_rubric(tmp_path):
    rubric = write_rubric(tmp_path / "rubric.json", 1, file_is_saved=10)
    main(["kit", str(tmp_path / "kit"), "--rubric", str(rubric)])
    assert chapters_of(tmp_path / "kit") == []


@pytest.mark.parametrize("lab", CHAPTERS, ids=slug)
def test_a_chapter_gives_away_only_a_few_lines_of_its_task(lab):
    def lines_of(files):
        sources = [text for name, text in files.items() if name.endswith(".py")]
        return {line.strip() for source in sources for line in source.splitlines()}

    to_write = lines_of(starter(lab, 9)) - lines_of(starter(lab))
    chapter = " ".join((SOURCE / CHAPTERS[lab]).read_text("utf-8").split())
    quoted = [line for line in to_write if len(line) > 15 and line in chapter]
    assert len(quoted) <= MOST_LINES


def test_a_chapter_s_copy_that_is_handed_in_too_is_not_taken_for_the_lab(tmp_path):
    for lab in CHAPTERS:
        copy_to_edit(plain_folder(lab), tmp_path / slug(lab))
        shutil.copytree(tmp_path / slug(lab), tmp_path / slug(lab).replace("lab", "try"))
    found = find(tmp_path)
    assert [found[lab].folder.name for lab in CHAPTERS] == [slug(lab) for lab in CHAPTERS]
