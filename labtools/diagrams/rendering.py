"""Load templates. Each page can use those in templates/, with the layouts of this package."""

lazy import jinja2

from labtools.common.words import local_time
from labtools.diagrams.pictures import layout
from labtools.diagrams.sequence import Diagram


def environment(*loaders: jinja2.BaseLoader) -> jinja2.Environment:
    """Return an environment with the templates of these loaders and ours. It escapes HTML."""
    ours = jinja2.PackageLoader("labtools.diagrams")
    jinja = jinja2.Environment(
        loader=jinja2.ChoiceLoader([*loaders, ours]),
        autoescape=jinja2.select_autoescape(["html"]),
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
        auto_reload=False,
    )
    jinja.filters["date"] = local_time
    jinja.globals.update(Diagram=Diagram, layout=layout)
    return jinja
