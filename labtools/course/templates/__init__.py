"""The files that `labs kit` writes itself, as templates of Jinja."""

import jinja2

TEMPLATES = jinja2.Environment(
    loader=jinja2.PackageLoader("labtools.course"),
    undefined=jinja2.StrictUndefined,
    trim_blocks=True,
    keep_trailing_newline=True,
)


def render(name: str, **values: object) -> str:
    return TEMPLATES.get_template(f"{name}.j2").render(values)
