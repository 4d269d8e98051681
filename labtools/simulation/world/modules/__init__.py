"""What a simulated program gets when it imports a module. importer.py has the whole list.

These classes have the public interfaces of the real ones. tests/simulation/programs/ has small
programs that must print the same with both, and tests/simulation/test_interfaces.py compares their
names and signatures.
"""
