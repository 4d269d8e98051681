"""Fill the templates. Each value passes through `plain`, and is escaped for HTML or Markdown."""

import functools
import re

lazy import jinja2

from labtools.catalog import label
from labtools.common.words import number, plain
from labtools.datatypes.results import BUSY, LOST
from labtools.diagrams import rendering
from labtools.grading.reports import own_lines, simulations, words


def render(template: str, **values: object) -> str:
    return plain(_environment().get_template(template).render(values))


def markdown_text(text: str) -> str:
    """Return one line that Markdown shows as it is: no tag, link, emphasis or table cell."""
    line = plain(text).replace("\n", " ")
    escaped = re.sub(r"[\\`*\[\]|~$#]|\b_|_\b", r"\\\g<0>", line)
    return escaped.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")


@functools.cache
def _environment() -> jinja2.Environment:
    return environment()


def environment(*loaders: jinja2.BaseLoader) -> jinja2.Environment:
    """Return an environment with the templates of these loaders, and those of the reports."""
    jinja = rendering.environment(*loaders, jinja2.PackageLoader("labtools.grading.reports"))
    jinja.filters.update(number=number, label=label, plain=plain, text=markdown_text)
    jinja.globals.update(words=words, own_lines=own_lines, simulations=simulations)
    jinja.globals.update(LOST=LOST, BUSY=BUSY)
    return jinja
