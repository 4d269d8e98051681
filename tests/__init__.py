"""The project's tests. Without this file, any installed package named `tests` would hide them."""

import pkgutil

# `make venv` puts the checkout on every program's path, so this package must hide no other `tests`
# folder either. As a namespace package does, it looks into all of them, in the order of sys.path.
__path__ = pkgutil.extend_path([], __name__)
