"""Print the members of the exported classes as JSON, for the release in the current folder.

A member is claimed if a subclass cannot have its own: our methods use it, it cannot be set, or it
is a class's default value, which our code may read and write from anywhere.
"""

import ast
import inspect
import json
import sys


def claimed(kind):
    names = {name for name, member in inspect.getmembers(kind) if inspect.isdatadescriptor(member)}
    names.update(getattr(kind, "__dataclass_fields__", ()))
    our_bases = [base for base in kind.__mro__ if base.__module__.startswith("lab")]
    for base in our_bases:
        for name, value in vars(base).items():
            if not hasattr(value, "__get__"):
                names.add(name)
        for node in ast.walk(ast.parse(inspect.getsource(base))):
            if isinstance(node, ast.Attribute) and ast.unparse(node.value) in ("self", "cls"):
                names.add(node.attr)
    # Python keeps a name with two underscores apart for each class.
    return [name for name in names if "__" not in name]


if __name__ == "__main__":
    sys.path[0] = ""
    from labtools import author, clients

    found = {}
    for module in author, clients.chord_client, clients.raft_client:
        for name in module.__all__:
            kind = getattr(module, name)
            if inspect.isclass(kind):
                own = claimed(kind)
                home = module.__name__.rpartition(".")[2]
                found[f"{home}.{name}"] = {"claimed": own, "all": [*own, *dir(kind)]}
    print(json.dumps(found))
