"""Lab 5 in virtual time: whole rings, run by the very rules that Node.py and Registry.py run, with
nodes that join, leave, crash and hang, a registry that is killed, a bad network and clients.

    python -m tests.lab05.sim 2000               seeds 0 to 1999 of every scenario
    python -m tests.lab05.sim 1 --first 4711     seed 4711 again

The oracle is a plain dictionary: for every key there must be an order of all operations on it,
each within its own begin and end, in which a dictionary would have given the same answers. An
operation that got no answer may stand anywhere after its beginning, or nowhere.

processes.py has one process, ring.py a ring, faults.py its faults, scenarios.py how they mix.
"""

from labtools.catalog import ROOT
from tests.support.harness import load

chord = load(ROOT / "lab05_chord/core/chord.py")
member = load(ROOT / "lab05_chord/core/member.py")
membership = load(ROOT / "lab05_chord/core/membership.py")
messages = load(ROOT / "lab05_chord/core/messages.py")
store = load(ROOT / "lab05_chord/core/store.py")
transfer = load(ROOT / "lab05_chord/core/transfer.py")
