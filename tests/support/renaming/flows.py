"""Find out from which place to which other place a program moves values."""

import ast
from collections.abc import Iterator
from typing import NamedTuple

from tests.support.renaming.places import LIBRARY, ORIGINS, OWN, Places, items_in
from tests.support.renaming.program import Program, Signature
from tests.support.renaming.syntax import last_name

__all__ = ["Flow", "find_flows"]


class Flow(NamedTuple):
    source: str
    target: str


def find_flows(program: Program, library_attributes: set[str]) -> set[Flow]:
    """Return the flows of all assignments, loops, calls and returns."""
    finder = _FlowFinder(program, library_attributes)
    return {flow for node in program.nodes for flow in finder.flows_in(node)}


class _FlowFinder:
    def __init__(self, program: Program, library_attributes: set[str]) -> None:
        self._program = program
        self._places = Places(program)
        self._library_attributes = library_attributes

    def flows_in(self, node: ast.AST) -> Iterator[Flow]:
        match node:
            case ast.Assign():
                for target in node.targets:
                    yield from self._put(node.value, self._places.of(target))
            case ast.AnnAssign() | ast.NamedExpr() if node.value:
                yield from self._put(node.value, self._places.of(node.target))
            case ast.For() | ast.comprehension():
                items = self._places.of_items(node.iter)
                yield from _connect(items, self._places.of(node.target))
            case ast.Return() if node.value:
                function = self._program.scope_of[node].node
                assert isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef)
                yield from self._put(node.value, {f"{function.name}()"})
            case ast.Call() if not self._calls_library(node):
                for signature in self._program.signatures(last_name(node)):
                    yield from self._pass_arguments(node, signature)

    def _calls_library(self, call: ast.Call) -> bool:
        if not isinstance(call.func, ast.Attribute):
            return LIBRARY in self._places.of(call.func)
        # `waiting.append` is not the program's own `append`.
        is_own = OWN in self._places.of(call.func.value)
        return call.func.attr in self._library_attributes and not is_own

    def _pass_arguments(self, call: ast.Call, signature: Signature) -> Iterator[Flow]:
        passed = dict(zip(signature.names, call.args, strict=False))
        for argument in call.keywords:
            if argument.arg in signature.names:
                passed[argument.arg] = argument.value
        for name, value in passed.items():
            yield from self._put(value, {self._places.of_parameter(name, signature)})

    def _put(self, value: ast.expr, targets: set[str]) -> Iterator[Flow]:
        yield from _connect(self._places.of(value), targets)
        yield from _connect(self._places.of_items(value), items_in(targets))


def _connect(sources: set[str], targets: set[str]) -> set[Flow]:
    return {Flow(source, target) for source in sources for target in targets - ORIGINS}
