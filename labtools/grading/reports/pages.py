"""Fill the templates. Each value passes through `plain`, and is escaped for HTML or Markdown."""

import functools
import io
import re

lazy import jinja2

from labtools.catalog import label
from labtools.common.words import plain
from labtools.datatypes.results import BUSY, LOST
from labtools.diagrams import rendering
from labtools.grading.reports import own_lines, simulations, words


def render(template: str, **values: object) -> str:
    return plain(environment().get_template(template).render(values))


def render_encoded(template: str, **values: object) -> bytes:
    """Return a page as UTF-8. It is rendered in pieces, which saves memory for a large class."""
    pieces = environment().get_template(template).stream(values)
    pieces.enable_buffering(1000)
    page = io.BytesIO()
    for piece in pieces:
        page.write(plain(piece).encode())
    return page.getvalue()


def markdown_text(text: str) -> str:
    """Return one line that Markdown shows as it is: no tag, link, emphasis or table cell."""
    line = plain(text).replace("\n", " ")
    escaped = re.sub(r"[\\`*\[\]|~$#]|\b_|_\b", r"\\\g<0>", line)
    return escaped.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")


@functools.cache
def environment() -> jinja2.Environment:
    jinja = rendering.environment(jinja2.PackageLoader("labtools.grading.reports"))
    jinja.filters.update(number=words.number, label=label, plain=plain, text=markdown_text)
    jinja.globals.update(words=words, own_lines=own_lines, simulations=simulations)
    jinja.globals.update(LOST=LOST, BUSY=BUSY)
    return jinja
