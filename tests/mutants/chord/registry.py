"""Faults planted in lab 5's registry, and in the dialogue of nodes with it."""

from tests.mutants import Mutant

STORE = "lab05_chord/store.py"
PLACE = "lab05_chord/place.py"
REPLICATION = "lab05_chord/replication.py"
SYNC = "lab05_chord/sync.py"
MEMBER = "lab05_chord/member.py"
MEMBERSHIP = "lab05_chord/membership.py"
DETECTOR = "lab05_chord/failure_detector.py"

MUTANTS = [
    # --- the registry (membership.py, failure_detector.py) ---
    Mutant(
        "a registry that has just been started lets nodes in and out",
        MEMBERSHIP,
        "        self.open = False  #",
        "        self.open = True  #",
    ),
    Mutant(
        "a new registry begins before it has heard all",
        MEMBERSHIP,
        "            if all(node in silent for node in without_heartbeat):\n",
        "            if True:\n",
    ),
    Mutant(
        "a new registry goes on in the epochs of the last one",
        MEMBERSHIP,
        "            self._change(self.view.members, self._next_life(self.view))\n",
        "            self._change(self.view.members)\n",
    ),
    Mutant(
        "a registry with another m takes the nodes of the old ring over",
        MEMBERSHIP,
        "            self.opens_at = self.detector.time + messages.SILENCE_TIMEOUT\n",
        "",
    ),
    Mutant(
        "a registry with nodes takes another ring over",
        MEMBERSHIP,
        "        if other_ring and self.view.members:\n",
        "        if False:\n",
    ),
    Mutant(
        "a newcomer takes the address of another node",
        MEMBERSHIP,
        "            if reply.process == process:\n",
        "            if True:\n",
    ),
    Mutant(
        "a newcomer that has ended is admitted",
        MEMBERSHIP,
        "                if ready and answers:\n",
        "                if ready:\n",
    ),
    Mutant(
        "two newcomers are admitted at once",
        MEMBERSHIP,
        "        return self.all_in_sync() and not",
        "        return not",
    ),
    Mutant(
        "a registry that slept declares all dead",
        DETECTOR,
        "        self.time += min(now - self.ticked, LONGEST_TICK)\n",
        "        self.time += now - self.ticked\n",
    ),
    Mutant(
        "all silent nodes are dropped",
        DETECTOR,
        "        for node in self.needed.intersection(self.late):\n",
        "        for node in ():\n",
    ),
    Mutant(
        "nodes that fall silent one after the other are dropped",
        DETECTOR,
        "        self.late = self._unheard_for(LATE_TIMEOUT)\n",
        "        self.late = self._unheard_for(messages.SILENCE_TIMEOUT)\n",
    ),
    Mutant(
        "a dropped node is forgotten at once",
        DETECTOR,
        "        self.dropped.update(self.unheard.intersection(now_dropped))\n",
        "",
    ),
    Mutant(
        "a dropped node is never forgotten",
        DETECTOR,
        "            self.dropped = set()\n",
        "            pass\n",
    ),
    Mutant(
        "only the present view counts for silent nodes",
        DETECTOR,
        "        self.views.append(self.view)\n",
        "        self.views = [self.view]\n",
    ),
    Mutant(
        "a silent node may be in every view that the registry remembers",
        DETECTOR,
        "in self.dropped or in_sync.get(node.id, 0) <= view.epoch\n",
        "in self.dropped or True\n",
    ),
    Mutant(
        "a silent node is in the view that the registry knows",
        DETECTOR,
        "in self.dropped or in_sync.get(node.id, 0) <= view.epoch\n",
        "in self.dropped or view is self.view\n",
    ),
    Mutant(
        "a dropped node that has answered still counts",
        DETECTOR,
        "                self.dropped.discard(node)  # it knows now\n",
        "                pass\n",
    ),
    Mutant(
        "a node that is gone takes its leases with it",
        DETECTOR,
        "        self.dead.setdefault(node, self.time + messages.LEASE_TIMEOUT)\n",
        "        self.dead.setdefault(node, self.time)\n",
    ),
    Mutant(
        "a silent node is never known to be gone",
        DETECTOR,
        "        except messages.Refused:\n            self.note_dead(node)\n",
        "        except messages.Refused:\n            pass\n",
    ),
    Mutant(
        "a node that does not answer is taken for gone",
        DETECTOR,
        "        except messages.Unreachable:\n            pass\n",
        "        except messages.Unreachable:\n            self.note_dead(node)\n",
    ),
    Mutant(
        "a newcomer is admitted while silent nodes may serve",
        MEMBERSHIP,
        " and not self.detector.needed and",
        " and",
    ),
    Mutant(
        "a newcomer does not take the place of a needed node at its address",
        MEMBERSHIP,
        "if node.address == address:\n",
        "if False:\n",
    ),
    Mutant(
        "a node does not say which view it knows when it gives no lease",
        PLACE,
        "        return Ack(granted, self.view if self.view.epoch > request.epoch else None)\n",
        "        return Ack(granted)\n",
    ),
    Mutant(
        "a node that gets no lease does not learn why",
        MEMBER,
        "                self.adopt_if_same_ring(reply.view)\n                return None\n",
        "                return None\n",
    ),
    Mutant(
        "a node leaves while a lease that it gave still runs",
        MEMBER,
        "            if count is None or bound:",
        "            if count is None:",
    ),
    Mutant(
        "a node that knows a newer view counts as heard",
        MEMBERSHIP,
        "            if request.epoch <= view.epoch:  # else",
        "            if True:  # else",
    ),
    Mutant(
        "an old registry's ring of the same epoch is taken for its own",
        MEMBERSHIP,
        "view if (request.epoch, request.ring) != (view.epoch, view.ring) else None",
        "view if request.epoch != view.epoch else None",
    ),
    # --- the dialogue with the registry (member.py, place.py, sync.py) ---
    Mutant(
        "a node that joins takes views from others",
        PLACE,
        " or self.joining:\n",
        ":\n",
    ),
    Mutant(
        "a view of another size is taken",
        PLACE,
        " or view.m != self.view.m",
        "",
    ),
    Mutant(
        "a node sweeps while it leaves",
        SYNC,
        "        if place.leaving:\n            return\n",
        "",
    ),
    Mutant(
        "a node sweeps before all are in sync",
        MEMBER,
        "            if reply.all_in_sync and reply.epoch",
        "            if reply.epoch",
    ),
    Mutant(
        "a node sweeps before it is in sync itself",
        MEMBER,
        "reply.epoch == place.view.epoch == place.in_sync_epoch:",
        "reply.epoch == place.view.epoch:",
    ),
    Mutant(
        "a node that leaves joins again when it was dropped",
        MEMBER,
        "            if place.told_to_leave:\n",
        "            if False:\n",
    ),
    Mutant(
        "a node that was dropped while it leaves never ends",
        MEMBER,
        "self.adopt(reply.view)  # which ends leave()",
        "pass  # which ends leave()",
    ),
    Mutant(
        "a registry of another ring gives leases",
        MEMBER,
        "        if other_ring or reply.epoch < place.view.epoch:",
        "        if reply.epoch < place.view.epoch:",
    ),
    Mutant(
        "a restarted registry is not told of the ring",
        MEMBER,
        'self.registry, "restore", place.view, messages.CALL_TIMEOUT',
        'self.registry, "restore", View(m=place.view.m), messages.CALL_TIMEOUT',
    ),
    Mutant(
        "a registry of another m counts as one that hangs",
        MEMBER,
        "messages.Unreachable if restored.success else messages.Refused",
        "messages.Unreachable",
    ),
    Mutant(
        "answers of another ring bring views",
        MEMBER,
        "        if view is not None and view.ring == self.place.view.ring:\n",
        "        if view is not None:\n",
    ),
    Mutant(
        "uncertain keys are not decided",
        SYNC,
        " and await self.replication.resolve_uncertain()\n",
        "\n",
    ),
    Mutant(
        "a node decides about the keys of others",
        REPLICATION,
        "            if not self.place.owns(key):\n                self.uncertain.discard(key)\n",
        "            if False:\n                pass\n",
    ),
    Mutant(
        "what a newcomer has copied is dropped",
        STORE,
        "        self.records, self._changes = copied.records, copied._changes\n",
        "        self.records, self._changes = {}, {}\n",
    ),
    Mutant(
        "a leaving node tells no neighbour",
        MEMBER,
        "for node in neighbours)\n",
        "for node in ())\n",
    ),
    Mutant(
        "the last node leaves while another one is about to join",
        MEMBERSHIP,
        "        if self.waiting and len(self.view.members) == 1",
        "        if False",
    ),
    Mutant(
        "a newcomer trusts what it has copied from a ring that has ended",
        MEMBER,
        "        if not self._lives_on(source, reply.view) or",
        "        if",
    ),
    Mutant(
        "a newcomer that was suspended brings removed keys back",
        MEMBER,
        " or self.host.now() - began > COPIES_TIMEOUT:",
        ":",
    ),
    Mutant(
        "the last node of a ring that had dropped it says that others have its keys",
        MEMBER,
        "return count != 0 and bool(self.place.view.members)",
        "return True",
    ),
    Mutant(
        "a newcomer keeps what it has copied from nodes that have left since",
        MEMBER,
        "                    copied = Store(0)\n",
        "                    pass\n",
    ),
    Mutant(
        "a node of another ring counts as the member with its id",
        MEMBERSHIP,
        "known and request.ring in (0, view.ring)",
        "known",
    ),
    Mutant(
        "a registry whose nodes have left takes no ring with a lower epoch",
        MEMBERSHIP,
        "        if offered.epoch > self.view.epoch or other_ring:\n",
        "        if offered.epoch > self.view.epoch:\n",
    ),
    Mutant(
        "old views are kept while the ring changes",
        DETECTOR,
        "        if not self.dropped:\n            self.views",
        "        if confirmed >= self.view.epoch:\n            self.views",
    ),
]
