"""The project's tests. Without this file, any installed package named `tests` would hide them."""
