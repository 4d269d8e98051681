"""Helpers that the tools and the tests share: processes, ports, sources and the command line."""
