"""Tell the steps that only log, or only keep a connection. They seldom make an answer wrong."""

import ast

from labtools.slicing.trace import Step

_LOGGING = {"print", "debug", "info", "warning", "error", "exception"}


def is_routine(step: Step) -> bool:
    statement = step.statement
    if _only_logs_or_connects(statement.node):
        return True
    if isinstance(statement.node, ast.Expr) and isinstance(statement.node.value, ast.Call):
        name = _name_of(statement.node.value)  # It may be the student's own `log`.
        called = [inner.statement for frame in step.callees for inner in frame.steps]
        body = [inner.node for inner in called if inner.function.name == name]
        return bool(body) and all(map(_only_logs_or_connects, body))
    # A function that keeps connections ends with `return stubs[address]`, which is no data.
    gives_no_data = statement.gives_result and not (step.returned or step.is_unfinished)
    return gives_no_data and any(_connects(other.statement.node) for other in step.frame.steps)


def _only_logs_or_connects(node: ast.AST) -> bool:
    match node:
        case ast.Expr(ast.Call() as call):
            return _name_of(call) in _LOGGING
        case ast.If(body=body, orelse=[]):
            return all(map(_only_logs_or_connects, body))
    return _connects(node)


def _connects(node: ast.AST) -> bool:
    """Tell whether a statement, or an `if` with its block, calls only what makes a gRPC stub."""
    if not isinstance(node, ast.Assign | ast.AnnAssign | ast.Return | ast.If):
        return False
    names = [_name_of(part) for part in ast.walk(node) if isinstance(part, ast.Call)]
    return bool(names) and all(name.endswith(("insecure_channel", "Stub")) for name in names)


def _name_of(call: ast.Call) -> str:
    match call.func:
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return name
    return ""
