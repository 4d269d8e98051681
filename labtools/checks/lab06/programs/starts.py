"""Labs 6 to 6c: the gate's remarks on a server that expects another start than the task's."""

from labtools.author import Scene, failure
from labtools.checks.lab06.programs.settings import Settings
from labtools.rules.start_advice import Start, leftover_state

__all__ = ["explain_failure", "explain_port", "explain_term"]


def explain_failure(scene: Scene) -> None:
    """Advise on a server that does not listen, unless it would fail with any start."""
    servers = [program for program in scene.programs if program.role == "server"]
    if servers and not failure("", "", *servers).certain:
        _advise(scene)


def explain_port(scene: Scene) -> None:
    _advise(scene, "A server listens on another port than the one that it was given for its id.")


def explain_term(scene: Scene, term: int) -> None:
    for sentence in leftover_state(scene.folder, term):
        scene.remark(sentence)


def _advise(scene: Scene, *seen: str) -> None:
    _, _, arguments = scene.command_lines.get("server", "").partition(" ")
    if "PORT" in arguments or "PEERS" in arguments:  # This variation may have no config.
        return
    settings = scene.known(Settings)
    script = scene.folder / scene.scripts["server"]
    command = f"{script.name} {arguments}"
    start = Start(command, script.parent, config=settings.config, config_line=settings.config_line)
    for sentence in *seen, *start.advice():
        scene.remark(sentence)
