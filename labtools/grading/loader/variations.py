"""Turn a teacher's variation of one of our labs into a whole lab, with checks of its own."""

import dataclasses
import difflib
from collections.abc import Collection, Mapping

from labtools.datatypes.files import Unusable
from labtools.harness.lab import Check, Lab, Variation
from labtools.harness.scene import Scene


def varied_lab(own: Lab, variation: Variation, base: Lab) -> Lab:
    """Return the teacher's lab with a gate that hands the settings on, and then runs both gates."""
    if not own.programs.keys() & base.programs.keys():
        raise Unusable(f"programs has no role of lab {base.name}: {', '.join(base.programs)}")
    names = vars(base.settings) if base.settings else {}
    for name in variation.settings:
        _require_among(name, names, f"lab {base.name} has no setting")
    settings = dataclasses.replace(base.settings, **variation.settings) if base.settings else None

    def gate(scene: Scene) -> None:
        if settings:
            known_settings = scene.known(type(settings))
            vars(known_settings).update(vars(settings))
        if base.gate:
            base.gate(scene)
        if own.gate:
            own.gate(scene)

    return dataclasses.replace(own, gate=gate, exceptions_are_final=base.exceptions_are_final)


def varied_checks(variation: Variation, base: Mapping[str, Check]) -> dict[str, Check]:
    """Return the chosen checks in our order, in which those of a batch build on each other."""
    chosen = variation.checks
    if chosen is None:
        return dict(base)
    for name in chosen:
        _require_among(name, base, f"lab {variation.lab} has no check")
    return {name: _varied(check, chosen[name]) for name, check in base.items() if name in chosen}


def _varied(check: Check, row: object) -> Check:
    pair = row if isinstance(row, tuple | list) else (row, check.requirement)
    match pair:
        case (int() | float() as points, str() as requirement) if points >= 0:
            return dataclasses.replace(check, points=points, requirement=requirement)
    raise Unusable(f'{check.test} takes its points, such as 5 or (5, "R2"), not {row!r}')


def _require_among(name: str, known: Collection[str], complaint: str) -> None:
    if name not in known:
        alike = difflib.get_close_matches(name, known) or known
        hint = f"; it has {', '.join(alike)}" if alike else ""
        raise Unusable(f"{complaint} {name}{hint}")
