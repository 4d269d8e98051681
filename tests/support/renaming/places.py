"""Name the places that the value of an expression can come from.

    entry@123     a variable, with the id of its scope
    .log          all attributes of this name
    entry_at()    the results of all functions of this name
    .log[]        the items of another place; of a dictionary, its values

The three origins are places too, but nothing is ever put into them.
"""

import ast

from tests.support.renaming.program import Program, Signature
from tests.support.renaming.scopes import Role
from tests.support.renaming.syntax import Comprehension, last_name, parameters

__all__ = ["LIBRARY", "ORIGINS", "OWN", "UNKNOWN", "Places", "items_in"]

OWN = "<own>"
LIBRARY = "<library>"
UNKNOWN = "<unknown>"  # what a call returns, if the program does not tell
ORIGINS = {OWN, LIBRARY, UNKNOWN}

_COLLECTION_TYPES = {"defaultdict", "dict", "list", "set"}
_ITEM_GETTERS = {"get", "pop", "popleft", "setdefault"}
_Literal = ast.Dict | ast.List | ast.Set | ast.Tuple | ast.JoinedStr | Comprehension


def items_in(places: set[str]) -> set[str]:
    return {f"{place}[]" for place in places - ORIGINS}


class Places:
    """The places of one program."""

    def __init__(self, program: Program) -> None:
        self._program = program

    def of_variable(self, name: str, node: ast.AST) -> str:
        roles = self._program.roles(name, node)
        if name in ("self", "cls"):
            return OWN
        if Role.LIBRARY in roles:
            return LIBRARY
        if Role.DEFINITION in roles:
            return OWN
        if Role.ATTRIBUTE in roles:
            return f".{name}"
        home = self._program.scope_of[node].home_of(name)
        return f"{name}@{id(home)}"

    def of_parameter(self, name: str, signature: Signature) -> str:
        if not signature.function:
            return f".{name}"
        nodes = {parameter.arg: parameter for parameter in parameters(signature.function)}
        return self.of_variable(name, nodes[name])

    def of(self, node: ast.expr) -> set[str]:
        """Return where the value of an expression comes from."""
        match node:
            case ast.Name():
                return {self.of_variable(node.id, node)}
            case ast.Attribute():
                return {self._of_attribute(node)}
            case ast.Subscript() if not isinstance(node.slice, ast.Slice):
                return self.of_items(node.value)
            case ast.Call():
                return self._of_result(node)
            case ast.Await() | ast.NamedExpr():
                return self.of(node.value)
            case ast.IfExp():
                return self._of_all([node.body, node.orelse])
            case ast.BoolOp():
                return self._of_all(node.values)
        return {LIBRARY} if isinstance(node, _Literal) else set()

    def of_items(self, node: ast.expr) -> set[str]:
        """Return where the items of a collection come from."""
        match node:
            case ast.List() | ast.Set() | ast.Tuple():
                return self._of_all(node.elts)
            case ast.Dict():
                return self._of_all(node.values)
            case ast.DictComp(value=item) | ast.ListComp(elt=item) | ast.GeneratorExp(elt=item):
                return self.of(item)
            case (
                ast.Subscript(value=whole, slice=ast.Slice())
                | ast.Call(func=ast.Attribute(value=whole, attr="values" | "copy"))
                | ast.Call(func=ast.Name(id="list" | "reversed" | "sorted"), args=[whole])
            ):
                return self.of_items(whole)
        return items_in(self.of(node))

    def _of_all(self, nodes: list[ast.expr]) -> set[str]:
        return {place for node in nodes for place in self.of(node)}

    def _of_attribute(self, node: ast.Attribute) -> str:
        if LIBRARY in self.of(node.value):
            return LIBRARY
        if node.attr in self._program.classes:
            return OWN
        return f".{node.attr}"

    def _of_result(self, call: ast.Call) -> set[str]:
        name = last_name(call)
        if LIBRARY in self.of(call.func):  # A function such as `max` may return an own object.
            is_constructor = name[:1].isupper() or name in _COLLECTION_TYPES
            return {LIBRARY} if is_constructor else {UNKNOWN}
        if name in self._program.classes:
            return {OWN}
        places = set()
        if name in self._program.functions:
            places.add(f"{name}()")
        if isinstance(call.func, ast.Attribute) and name in _ITEM_GETTERS:
            places |= self.of_items(call.func.value)
        return places or {UNKNOWN}
