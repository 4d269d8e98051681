"""Inject the faults that the user has asked for into the relays between the watched programs."""

from labtools.author import GRADER, Fault, Scene
from labtools.harness.network import Network
from labtools.launcher.live.programs import Programs
from labtools.watching.disturbances import disturbance, healing


class Faults:
    """`active` has the faults in force, by their descriptions."""

    def __init__(self, scene: Scene, programs: Programs) -> None:
        self.active: dict[str, Fault] = {}
        self._names: dict[str, str] = {}  # by description
        self._scene = scene
        self._programs = programs
        scene.network = Network("", tell=lambda text: None)  # These have their own descriptions.
        scene.network.reaches_streams = True

    def add(self, kind: str, ends: list[str], amount: object) -> None:
        """See `disturbance`."""
        if not self._programs.is_relayed:
            raise ValueError("these programs do not call each other through relays")
        names = {lane: self._programs.name(lane) for lane in self._programs.lanes}
        asked = disturbance(kind, ends, amount, names)
        if asked.text in self.active:
            return
        self._scene.trace.fault(GRADER, asked.text)
        self._names[asked.text] = asked.name
        network = self._scene.network
        if asked.delay:
            self.active[asked.text] = network.delay(asked.delay, asked.applies)
        else:
            self.active[asked.text] = network.disturb(loss=asked.loss, when=asked.applies)

    def heal(self, text: str) -> None:
        """End the fault with this description; without one, all."""
        healed = [description for description in self.active if text in ("", description)]
        for description in healed:
            self.active.pop(description).lift()
            name = self._names.pop(description)
            self._scene.trace.fault(GRADER, healing(name))
        if not self.active:
            self._scene.network.heal()  # It drops the rules of the lifted faults.

    def forget(self) -> None:
        """Drop the faults' records of the calls that they have met."""
        for fault in self.active.values():
            fault.caught.clear()
