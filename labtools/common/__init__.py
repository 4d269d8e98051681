"""Helpers that the tools and the tests share: processes, ports, waiting and the command line."""
