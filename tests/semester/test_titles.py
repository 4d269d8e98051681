"""An override may name a check by the title that it has in any release."""

import json
from dataclasses import replace

import pytest

from labtools.catalog import ROOT
from labtools.grading.marks import Override
from labtools.grading.submissions import DEFAULT_RUBRIC, read_rubric
from labtools.semester.overrides.rows import apply_row
from tests.semester.released import releases_since, unpack_handout

FORMAT_1_RUBRIC = ROOT / "tests/grading/rubric_of_format_1.json"


def titles_in(release, folder):
    if release == "1.0.1":
        rows = json.loads(FORMAT_1_RUBRIC.read_bytes())
        return {(row["lab"], row["test"]): row["name"] for row in rows}
    rows = json.loads((unpack_handout(release, "rubric", folder) / "titles.json").read_bytes())
    return {(lab, check): title for lab, check, title in rows}


def named(title, lab, tests):
    override = Override()
    try:
        apply_row({"test": title, "points": "0"}, override, lab, tests)
    except ValueError:
        return None
    return next(iter(override.points))


@pytest.mark.parametrize("variation", ["", "our-raft"])
@pytest.mark.parametrize("release", releases_since("1.0.1"))
def test_old_and_new_titles_lead_to_their_check_with_an_old_or_a_new_rubric(
    release, variation, tmp_path
):
    then = titles_in(release, tmp_path)
    rubric = read_rubric(DEFAULT_RUBRIC)
    now = {(row.lab, row.test): row.name for row in rubric}
    old_rubric = [replace(row, name=then.get((row.lab, row.test), row.name)) for row in rubric]
    lost = {}
    for titles, rows in (then, rubric), (now, old_rubric):
        for (lab, check), title in titles.items():
            rows_of_lab = [row for row in rows if row.lab == lab]
            if named(title, variation or lab, rows_of_lab) != check:
                lost[title] = check
    assert not lost, f"add to overrides/titles.py: {lost}"


def test_a_title_in_the_teacher_s_rubric_goes_before_ours():
    first, second = read_rubric(DEFAULT_RUBRIC)[:2]
    rows = [replace(first, name="Erstens"), replace(second, name=first.name)]
    assert named(first.name, first.lab, rows) == second.test
    assert named(first.name, first.lab, [second]) is None
