"""Write a script as the source of a pytest that uses `labtools.testing.Cluster`."""

import json
import re
import textwrap
from collections.abc import Iterable

from google.protobuf import message_factory
from google.protobuf.descriptor import MethodDescriptor

from labtools.records.methods import path_of
from labtools.rules.requests import number_of
from labtools.simulation.scripting.player import Script
from labtools.simulation.scripting.playing import RUN
from labtools.simulation.scripting.snapshots import Snapshot
from labtools.simulation.stepping.choices import Choice, id_of
from labtools.simulation.stepping.frames import Action
from labtools.watching.disturbances import Disturbance

_WIDTH = 100
_INDENT = " " * 8
_WHERE = "Run pytest in the folder in which you have run `labs simulate`."
_LENIENT = "With strict=False, a step is skipped if it is no longer possible after your fix."
_OF_A_SEED = (
    "This test repeats the run of a seed. An edit can change that run while the bug is still there,"
    " so search again with `labs simulate` when the test passes."
)
_NO_ACTIONS = (
    "Timeouts, deliveries and restarts alone did not bring this finding about. It may need a paused"
    " thread, a repeated message, a power cut, or a long time."
)
UNFAITHFUL = (
    "Warning: when this test was saved, it did not end as the page did. That happens if you have"
    " restarted a server with edited code, have acted before all servers had started, or have"
    " healed one of several cuts of a seed."
)


def name_of(script: Script) -> str:
    """Return a name for the test, and for its file."""
    title = script.rule.partition(" (")[0] or "scenario"
    return "_".join(["test", *re.findall(r"[a-z0-9]+", title.lower())])


def source_of(
    script: Script, arguments: dict[str, object], methods: Iterable[MethodDescriptor]
) -> str:
    """Return a module with one test.

    Args:
        arguments: of `Cluster`: its `folder`, and any of `lab`, `ignore`, `seed` and `faults`. The
            last two are left out if the script does not need them.
    """
    options = dict(arguments)
    folder = options.pop("folder")
    if not script.plan.has_seed:
        options = {name: options[name] for name in ("lab", "ignore") if name in options}
        options["servers"] = script.plan.mix.size
    if any(_may_become_impossible(action, script) for action in script.actions):
        options["strict"] = False
    rows = [
        _docstring(script, options),
        "",
        "from labtools.testing import Cluster",
        "",
        "",
        f"def {name_of(script)}():",
        f"    with {_call('Cluster', folder, **options)} as cluster:",
        textwrap.indent("\n".join(_body(script, methods)), _INDENT),
    ]
    return "\n".join(rows) + "\n"


def _may_become_impossible(action: Action, script: Script) -> bool:
    """After a fix, a message may not be sent, and a seed may crash a server at another time."""
    if script.plan.has_seed:
        return action.name != RUN
    return any(isinstance(argument, Choice) for argument in action.arguments)


def _docstring(script: Script, options: dict[str, object]) -> str:
    title = f"Fails while this rule is broken: {script.rule}" if script.rule else "A saved scenario"
    paragraphs = [f"{title}.", _WHERE]
    if "strict" in options:
        paragraphs.append(_LENIENT)
    if "seed" in options:
        paragraphs.append(f"{_NO_ACTIONS} {_OF_A_SEED}" if script.rule else _OF_A_SEED)
    if not script.is_faithful:
        paragraphs.append(UNFAITHFUL)
    paragraphs[0] = f'"""{paragraphs[0]}'
    return "\n\n".join(textwrap.fill(paragraph, _WIDTH) for paragraph in paragraphs) + '\n"""'


def _body(script: Script, methods: Iterable[MethodDescriptor]) -> list[str]:
    writer = _Writer(methods, script.plan.has_seed)
    lines = []
    for number, action in enumerate(script.actions):
        lines += [f"cluster.{call}" for call in writer.calls_for(action)]
        around = script.snapshots[number : number + 2]
        if len(around) == 2 and (remark := _remark(*around)):
            lines[-1] += f"  # {remark}"
    if script.rule and not script.plan.has_seed:
        lines += ["", "# A cluster that does nothing would break no rule either."]
        lines += [f"cluster.{call}" for call in writer.recovery()]
    if not script.rule:
        lines.append("# Add what you expect, such as: assert cluster.leader == 0")
    if not script.actions:
        lines.append("print(cluster)")
    return lines


def _remark(before: Snapshot, after: Snapshot) -> str:
    if after.rule:
        return "The rule is broken here."
    for lane, server in after.servers.items():
        earlier = before.servers.get(lane, server)
        is_new = (server.role, server.term) != (earlier.role, earlier.term)
        if is_new and server.role == "leader":
            return f"{lane.capitalize()} leads term {server.term}."
        if is_new and server.role == "candidate":
            return f"{lane.capitalize()} is a candidate in term {server.term}."
    return ""


class _Writer:
    """Turns each action of a script, in their order, into calls of the methods of `Cluster`."""

    def __init__(self, methods: Iterable[MethodDescriptor], has_seed: bool) -> None:
        self._has_seed = has_seed  # Then `heal()` would also end the cuts of that seed.
        self._methods = {path_of(method): method for method in methods}
        self._in_force: list[Disturbance] = []
        self._dead: set[str] = set()

    def calls_for(self, action: Action) -> list[str]:
        match action.name, action.arguments:
            case "deliver_all", _:
                return [_call("deliver")]
            case name, [Choice(kind, sender, receiver, place)]:
                index = {"index": place} if place else {}
                return [_call(name, kind, id_of(sender), id_of(receiver), **index)]
            case "disturb", [disturbance]:
                self._in_force.append(disturbance)
                return [_disturbing(disturbance)]
            case "heal", [text]:
                return self._healing(text)
            case "send", [lane, path, data]:
                return [self._sending(lane, self._methods[path], data)]
            case name, [seconds] if name == RUN:
                return [_call("run", seconds=seconds)]
        [lane] = action.arguments
        if action.name == "kill":
            self._dead.add(lane)
        elif action.name == "restart":
            self._dead.discard(lane)
        return [_call(action.name, id_of(lane))]

    def recovery(self) -> list[str]:
        """Return the calls that end all faults so far, and wait for a leader."""
        calls = [_call("heal")] if self._in_force else []
        calls += [_call("restart", id_of(lane)) for lane in sorted(self._dead)]
        return [*calls, "run_until(lambda: cluster.leader is not None)"]

    def _healing(self, text: str) -> list[str]:
        """The page ends one fault, but `heal` ends all that name its servers. Those begin again."""
        ended = [fault for fault in self._in_force if fault.text == text]
        self._in_force = [fault for fault in self._in_force if text not in ("", fault.text)]
        has_others = self._in_force or self._has_seed
        ends = ended[0].ends if ended and has_others else frozenset()
        again = [_disturbing(fault) for fault in self._in_force if ends <= fault.ends]
        return [_call("heal", *sorted(map(number_of, ends))), *again]

    def _sending(self, lane: str, method: MethodDescriptor, data: bytes) -> str:
        request = message_factory.GetMessageClass(method.input_type).FromString(data)
        fields = {field.name: value for field, value in request.ListFields()}
        return _call("call", id_of(lane), method.name, **fields)


def _disturbing(fault: Disturbance) -> str:
    ids = sorted(map(number_of, fault.ends))
    if fault.sender:
        [receiver] = fault.ends - {fault.sender}
        return _call("cut", id_of(fault.sender), id_of(receiver), one_way=True)
    if fault.delay:
        return _call("disturb", *ids, delay=fault.delay)
    if fault.loss < 1 or not ids:
        return _call("disturb", *ids, loss=fault.loss)
    return _call("cut" if len(ids) == 2 else "isolate", *ids)


def _call(name: str, /, *values: object, **options: object) -> str:
    keywords = (f"{option}={_literal(value)}" for option, value in options.items())
    return f"{name}({', '.join([*map(_literal, values), *keywords])})"


def _literal(value: object) -> str:
    """Return a value as Python code, with the usual double quotes around a text."""
    return json.dumps(value, ensure_ascii=False) if isinstance(value, str) else repr(value)
