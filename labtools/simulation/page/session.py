"""The page's server for a simulated cluster. It does one request at a time."""

import functools
import shutil
import sys
import threading
import time
from pathlib import Path
from typing import Any

from labtools.records.methods import path_of
from labtools.simulation.cluster.lab import Lab
from labtools.simulation.page import pages
from labtools.simulation.page.history import History
from labtools.simulation.scripting import source
from labtools.simulation.search.workers import JobFailed, WorkerEnded
from labtools.simulation.stepping.choices import Choice
from labtools.simulation.stepping.frames import Action, Impossible
from labtools.watching import web_server
from labtools.watching.disturbances import disturbance
from labtools.watching.drawing import served
from labtools.watching.edits import Edits
from labtools.watching.raft_labs import judged_in, requests_of
from labtools.watching.request_form import RequestForm

_LONGEST_PLAY = 1.0  # virtual s for one request


class Session:
    """Its public methods are what the page asks for.

    Args:
        arguments: of the `Cluster` in a saved test; see `source.source_of`.
    """

    def __init__(
        self, history: History, lab: Lab, spare: Path, arguments: dict[str, object]
    ) -> None:
        task = lab.task(history.plan.habits.lab)
        form = RequestForm(requests_of(task, lab.methods))
        slowness = history.plan.habits.timing.slowness
        has_log = task.lab != "6"
        self._setting = pages.Setting(lab.home.name, judged_in(task.lab), form, has_log, slowness)
        self._history = history
        self._lab = lab
        self._spare = spare
        self._arguments = arguments
        self._edits = Edits(lab.home)
        self._restarts = 0
        self._version = 1  # It rises with each request that may change the page.
        self._turn = threading.Lock()

    @property
    def page(self) -> pages.FramePage:
        history = self._history
        return pages.FramePage(self._setting, history.frames, history.index, history.time)

    def actions(self) -> dict[str, web_server.Action]:
        changes: dict[str, web_server.Action] = {
            "go": self.go,
            "press": self.press,
            "heal": self.heal,
            "send": self.send,
            "deliver_all": self.deliver_all,
            "save_test": self.save_test,
        }
        for kind in ("cut", "cut_one_way", "lose", "delay"):
            changes[kind] = functools.partial(self.disturb, kind)
        for name in ("deliver", "hold", "release", "drop"):
            changes[name] = functools.partial(self.handle, name)
        actions = {
            name: functools.partial(self._change, change) for name, change in changes.items()
        }
        return {**actions, "view": self.view, "save": self.save}

    def _change(self, action: web_server.Action, request: dict[str, Any]) -> dict[str, Any]:
        with self._turn:
            self._version += 1
            try:
                return action(request)
            except WorkerEnded as ended:
                why = self._lab.why_ended(ended.stack)
            except JobFailed as error:
                print(error, file=sys.stderr, flush=True)
                why = "there is a bug in labs itself, and the terminal has its stack trace"
            self._history.end = f"The simulation has ended: {why}. You can still go back and save."
            raise Impossible(self._history.end)

    def view(self, request: dict[str, Any]) -> dict[str, Any]:
        """Return the page's parts and rows, unless it has this `version` of them."""
        with self._turn:
            view: dict[str, Any] = {"parts": {}}
            if request.get("version") == self._version:
                return view
            history = self._history
            page = self.page
            view["parts"] = page.parts(pages.LIVE_PARTS)
            view["version"] = self._version
            view["rows"] = page.rows()
            view["reply"] = history.frame.reply
            view["time"] = history.time
            view["index"] = history.index
            view["count"] = len(history.frames)
            return view

    def save(self, request: dict[str, Any]) -> dict[str, Any]:
        with self._turn:
            return {"html": pages.saved(self._setting, self._history.frames, self._history.index)}

    def save_test(self, request: dict[str, Any]) -> dict[str, Any]:
        script = self._history.script()
        text = source.source_of(script, self._arguments, self._lab.methods)
        warning = "" if script.is_faithful else source.UNFAITHFUL
        return {"name": f"{source.name_of(script)}.py", "source": text, "warning": warning}

    def go(self, request: dict[str, Any]) -> dict[str, Any]:
        """Move in time: see steps.js."""
        history = self._history
        match request:
            case {"to": "next"}:
                history.forward(skips_idle=bool(request.get("skips")))
            case {"to": "back"}:
                history.back(skips_idle=bool(request.get("skips")))
            case {"to": "start"}:
                history.start()
            case {"to": "finding"}:
                history.show_finding()
            case {"index": int(index)}:
                history.show(index)
            case {"seconds": int(seconds) | float(seconds)} if seconds >= 0:
                return {"stops": not history.play(min(seconds, _LONGEST_PLAY))}
            case _:
                raise ValueError("a move needs `to`, `index` or `seconds`")
        return {}

    def handle(self, name: str, request: dict[str, Any]) -> dict[str, Any]:
        """Do something to a message in flight."""
        messages = self._history.frame.messages
        for message in messages:
            if str(message.number) == str(request.get("message")):
                return self._act(name, Choice.of(message, messages, name))
        raise Impossible("that message is no longer in flight")

    def deliver_all(self, request: dict[str, Any]) -> dict[str, Any]:
        return self._act("deliver_all")

    def press(self, request: dict[str, Any]) -> dict[str, Any]:
        button = request.get("button")
        lane = self._lane(request.get("lane"))
        buttons = {program.lane: program.buttons for program in self.page.program_views}
        if button not in buttons[lane]:
            raise ValueError(f"{lane} has no button {button!r} now")
        if button == "restart":
            return self._act("restart", lane, self._latest_code())
        return self._act("time_out" if button == "time out" else "kill", lane)

    def _latest_code(self) -> Path:
        """Return a new copy of the user's folder. It stays as it is, since a replay needs it."""
        self._restarts += 1
        copy = self._spare / f"restart-{self._restarts}"
        shutil.copytree(self._lab.copies[self._history.plan.mix.size], copy)
        self._edits.copy_to(copy)
        return copy

    def disturb(self, kind: str, request: dict[str, Any]) -> dict[str, Any]:
        ends = [self._lane(lane) for lane in (request.get("one"), request.get("other")) if lane]
        names = {lane: lane for lane in self._history.frame.servers}
        asked = disturbance(kind, ends, request.get("amount"), names)
        return {} if asked.text in self._history.frame.faults else self._act("disturb", asked)

    def heal(self, request: dict[str, Any]) -> dict[str, Any]:
        text = str(request.get("fault", ""))
        is_active = any(text in ("", fault) for fault in self._history.frame.faults)
        return self._act("heal", text) if is_active else {}

    def send(self, request: dict[str, Any]) -> dict[str, Any]:
        lane = self._lane(request.get("lane"))
        name = str(request.get("method"))
        method, message = self._setting.form.filled(name, request.get("fields"))
        return self._act("send", lane, path_of(method), message.SerializeToString())

    def _act(self, name: str, *arguments: object) -> dict[str, Any]:
        self._history.act(Action(name, arguments))
        return {}

    def _lane(self, lane: object) -> str:
        if str(lane) not in self._history.frame.servers:
            raise ValueError(f"there is no program {lane!r}")
        return str(lane)


def serve(history: History, lab: Lab, spare: Path, port: int, arguments: dict[str, object]) -> int:
    """Serve the page until a stop signal, which raises KeyboardInterrupt."""
    session = Session(history, lab, spare, arguments)
    with served(session.page, session.actions(), port) as address:
        try:
            print(f"Open {address}", flush=True)
            while True:
                time.sleep(1)
        except KeyboardInterrupt:
            return 0
