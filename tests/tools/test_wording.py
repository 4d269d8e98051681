"""What students and teachers read has one word for one thing: check, idle machine, submission."""

import contextlib
import re

import pytest

from labtools.__main__ import COMMANDS, main
from labtools.catalog import PACKAGE
from labtools.grading.loader import known

AVOIDED = re.compile(r"(?i)\b(tests?|calm|a work)\b")
MARKUP = re.compile(r"(?s){{.*?}}|{%.*?%}|{#.*?#}|<[^>]*>")
TEMPLATES = PACKAGE / "grading" / "reports" / "templates"


@pytest.mark.parametrize("words", [[], *([name] for name in COMMANDS)], ids=" ".join)
def test_no_help_has_an_avoided_word(capsys, words):
    with contextlib.suppress(SystemExit):
        main([*words, "--help"])
    text = " ".join(capsys.readouterr().out.split())
    assert text and not AVOIDED.findall(text)


def test_no_name_or_sentence_of_a_check_has_an_avoided_word():
    texts = [f"{row.name}: {row.sentence}" for lab in known.every() for row in lab.rubric()]
    assert texts and not list(filter(AVOIDED.search, texts))


def test_no_task_or_report_template_shows_an_avoided_word():
    tasks = list((PACKAGE / "course" / "tasks").glob("*.md"))
    templates = [*TEMPLATES.glob("*.html"), *TEMPLATES.glob("*.md")]
    assert tasks and templates
    for path in tasks + templates:
        text = path.read_text(encoding="utf-8")
        visible = MARKUP.sub(" ", text) if path in templates else text
        assert not AVOIDED.findall(" ".join(visible.split())), path.name
