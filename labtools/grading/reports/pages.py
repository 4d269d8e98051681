"""Fill the templates. Each value passes through `plain`, and is escaped for HTML or Markdown."""

import functools
import io
import re
import time

lazy import jinja2

from labtools.catalog import label
from labtools.common.words import plain
from labtools.datatypes.results import BUSY, LOST
from labtools.grading.reports import own_lines, simulations, words
from labtools.grading.reports.diagram import Diagram
from labtools.grading.reports.pictures import layout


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


def local_time(seconds: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(seconds))


@functools.cache
def environment() -> jinja2.Environment:
    jinja = jinja2.Environment(
        loader=jinja2.PackageLoader("labtools.grading.reports"),
        autoescape=jinja2.select_autoescape(["html"]),
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
    )
    jinja.filters.update(
        number=words.number, label=label, plain=plain, text=markdown_text, date=local_time
    )
    jinja.globals.update(words=words, own_lines=own_lines, Diagram=Diagram, layout=layout)
    jinja.globals.update(simulations=simulations, LOST=LOST, BUSY=BUSY)
    return jinja
