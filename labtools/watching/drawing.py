"""Draw the page with the templates of the reports, and serve it."""

import contextlib
import functools
import threading
import time
import uuid
import weakref
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, override

import jinja2

from labtools.author import HOST
from labtools.common.words import plain
from labtools.diagrams import rendering
from labtools.diagrams.sequence import Row
from labtools.harness.pictures import as_json
from labtools.watching import web_server
from labtools.watching.disturbances import disturbance
from labtools.watching.views import LONGEST_TEXT, ProgramView

PARTS = "heads", "findings", "verdict", "state", "programs", "ends", "faults", "targets"
STEPPED_PARTS = (
    "clock",
    "story",
    "circle",
    "logs",
    "state",
    "count",
    "flights",
    "changes",
    "variables",
)
_FOLDER = Path(__file__).with_name("page")


@functools.cache
def _templates() -> jinja2.Environment:
    templates = rendering.environment(jinja2.FileSystemLoader(_FOLDER))
    templates.globals["as_json"] = as_json
    templates.globals["LONGEST_TEXT"] = LONGEST_TEXT
    return templates


class Page:
    """A run as the templates in page/ see it. A subclass has what they ask of `run`."""

    template: str  # the name of its file
    is_stepped = False  # The user moves its time.
    is_live = True  # It follows the run, and has buttons. Otherwise it is a saved file.

    def __init__(self, title: str) -> None:
        self.title = title
        self.file_name = f"{title}-run.html"

    def in_order(self, rows: list[Row]) -> list[Row]:
        """Return rows in the columns that their lanes have now. Only a ring's lanes ever move."""
        return rows

    def isolation_of(self, program: ProgramView) -> str:
        """Return the text of the fault that isolates a program."""
        names = {program.lane: program.name}
        return disturbance("cut", [program.lane], None, names).text

    def part(self, name: str, *arguments: object) -> str:
        """Return the HTML of a macro of panels.html, or of steps.html."""
        file = "steps.html" if self.is_stepped and name in STEPPED_PARTS else "panels.html"
        macros = vars(_templates().get_template(file).module)
        return macros[name](self, *arguments)

    def parts(self, names: Iterable[str]) -> dict[str, str]:
        return {name: plain(self.part(name)) for name in names}

    def html(self, **values: object) -> str:
        template = _templates().get_template(self.template)
        return plain(template.render(values, run=self, is_live=self.is_live, now=time.time()))


class _LastFile(web_server.Feed):
    """Its only event is the saved file of the whole run, which each open page gets at the end.

    A page cannot poll for that: the browser slows down its timers while the terminal covers it.
    """

    def __init__(self) -> None:
        super().__init__(keep=1)
        self._readers: weakref.WeakSet[threading.Thread] = weakref.WeakSet()

    @override
    def read(self, seen: int, timeout: float) -> tuple[int, bytes]:
        if seen:
            raise ConnectionAbortedError("the stream has no further event")
        self._readers.add(threading.current_thread())
        return super().read(seen, timeout)

    def hand_over(self, save: web_server.Action) -> None:
        """Make the file if a page is open, and wait until it is sent."""
        readers = self._readers.copy()
        if not readers:
            return
        with contextlib.suppress(OSError):  # The terminal may have been closed.
            print("Handing the run to the open page ...", flush=True)
        self.publish(save({}))
        for reader in readers:
            reader.join()  # A write of the server has a timeout.


def _of_this_run(run_id: str, action: web_server.Action, request: dict[str, Any]) -> dict[str, Any]:
    """Refuse a page that is left from an earlier run on the same port."""
    if request.get("run", run_id) != run_id:
        raise ValueError("this page shows an earlier run")
    return action(request)


@contextlib.contextmanager
def served(page: Page, actions: dict[str, web_server.Action], port: int) -> Iterator[str]:
    """A context in which a page is served, on this port if it is free. It yields the address.

    At its end, each open page gets the answer of the action "save".
    """
    run_id = uuid.uuid4().hex
    guarded: dict[str, web_server.Action] = {
        name: functools.partial(_of_this_run, run_id, action) for name, action in actions.items()
    }
    last_file = _LastFile()
    try:
        server = web_server.Server(port, _FOLDER, last_file, guarded)
    except OSError:
        server = web_server.Server(0, _FOLDER, last_file, guarded)
    scripts = {path: server.files[path] for path in ("/live.js", "/menus.js", "/steps.js")}
    server.files = {"/": (".html", page.html(run_id=run_id).encode()), **scripts}
    # The diagrams place their rows with style attributes. Scripts still come from here alone.
    policy = server.headers["Content-Security-Policy"]
    policy = policy.replace("style-src 'self'", "style-src 'unsafe-inline'")
    server.headers["Content-Security-Policy"] = policy
    with server:
        threading.Thread(target=server.serve_forever, args=[0.1], daemon=True).start()
        try:
            yield f"http://{HOST}:{server.port}"
        finally:
            last_file.hand_over(actions["save"])
            server.shutdown()
