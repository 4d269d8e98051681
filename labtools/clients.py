"""The client libraries of labs 5 and 6: `from labtools.clients import chord_client, raft_client`.

Each is a package in its lab's folder, which a checkout has beside labtools, and a wheel inside it.
"""

from typing import TYPE_CHECKING

from labtools.catalog import PACKAGE, ROOT

if TYPE_CHECKING or PACKAGE.parent == ROOT:
    from lab05_chord import chord_client
    from lab06_raft import raft_client
else:
    from labtools.labs.lab05_chord import chord_client
    from labtools.labs.lab06_raft import raft_client

__all__ = ["chord_client", "raft_client"]
