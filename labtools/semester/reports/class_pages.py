"""Fill the templates of the teacher's pages. They can use the parts of a student's report."""

import functools
import io

lazy import jinja2

from labtools.common.words import plain
from labtools.grading.reports import pages
from labtools.semester.reports import class_simulations


def render_encoded(template: str, **values: object) -> bytes:
    """Return a page as UTF-8. It is rendered in pieces, which saves memory for a large class."""
    pieces = _environment().get_template(template).stream(values)
    pieces.enable_buffering(1000)
    page = io.BytesIO()
    for piece in pieces:
        page.write(plain(piece).encode())
    return page.getvalue()


@functools.cache
def _environment() -> jinja2.Environment:
    jinja = pages.environment(jinja2.PackageLoader("labtools.semester.reports"))
    jinja.globals["class_simulations"] = class_simulations
    return jinja
