"""The page of `labs ring --watch` and `labs cluster --watch`: see docs/students.md."""
