"""All goals of one run as one table and one chart."""

import importlib.util
from pathlib import Path

from tests.benchmarks.measure import OPERATORS, Goal, Result
from tests.benchmarks.report import number, verdict

Comparison = tuple[Result, Goal]
TICKS = 0.125, 0.25, 0.5, 1, 2, 4, 8  # of the chart; longer bars are cut off


def write(results: list[Result], folder: Path) -> None:
    """Write overview.md, and overview.png if matplotlib is installed."""
    comparisons = [(result, goal) for result in results for goal in result.row.goals]
    known = [(result, goal) for result, goal in comparisons if has_ratio(result, goal)]
    (folder / "overview.md").write_text(table(comparisons), "utf-8")
    if known and importlib.util.find_spec("matplotlib"):
        plot(known, folder / "overview.png")


def has_ratio(result: Result, goal: Goal) -> bool:
    return result.ratio(goal.beside) is not None


def table(comparisons: list[Comparison]) -> str:
    lines = ["| lab | work | figure | beside | ratio | goal | rounds left out |", "|---" * 7 + "|"]
    for result, goal in comparisons:
        if goal.beside in result.missing:
            continue
        row = result.row
        figure = ""
        ratio = ""
        if has_ratio(result, goal):
            figure = f"{number(result.median(result.ours))} {row.unit}"
            ratio = f"{result.ratio(goal.beside):.3g}"
        wanted = f"{OPERATORS[row.better]} {goal.ratio:g}"
        if not result.met(goal):
            wanted += f", {verdict(result, goal).lower()}"
        left_out = f"{result.rounds_left_out} of {result.rounds}"
        cells = [str(row.lab), row.what, figure, goal.beside, ratio, wanted, left_out]
        lines.append(f"| {' | '.join(cells)} |")
    return "\n".join(lines) + "\n"


def plot(comparisons: list[Comparison], path: Path) -> None:
    from matplotlib.figure import Figure

    figure = Figure(figsize=(12, 1 + 0.19 * len(comparisons)), layout="constrained")
    ax = figure.subplots()
    for result, goal in comparisons:
        power = 1 if result.row.better == "higher" else -1
        name = f"{result.row.title}; beside {goal.beside}"
        color = "tab:blue" if result.met(goal) else "tab:orange"
        ax.barh(name, result.ratio(goal.beside) ** power - 1, left=1, color=color, height=0.7)
        ax.plot(goal.ratio**power, name, "k|", markersize=11)
    ax.axvline(1, color="gray", linewidth=0.8)
    ax.set_xscale("log", base=2)
    ax.set_xlim(TICKS[0], TICKS[-1])
    ax.set_xticks(TICKS, [f"{tick:g}" for tick in TICKS])
    ax.margins(y=0.005)
    ax.invert_yaxis()
    ax.tick_params(axis="y", labelsize=9)
    ax.set_xlabel("times as good as the other (black: the goal; orange: missed)")
    figure.savefig(path, dpi=90)
