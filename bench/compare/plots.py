"""Plots as SVG files. They contain text as text and no time stamps, so that files differ only if
their data differs.
"""

import pathlib
import statistics
import sys
import typing

from driver import tools

MATPLOTLIB = "matplotlib==3.11.2"
COLOURS = {"ailurus": "#c8553d", "kafka": "#33658a", "krabka": "#55a630", "null": "#8d99ae"}
NAMES = {"ailurus": "Ailurus", "kafka": "Kafka", "krabka": "Krabka", "null": "null broker", "fio": "fio"}


def install(log: typing.TextIO) -> None:
    """Adds matplotlib to the search path of this interpreter, from a separate environment."""
    venv = tools.CACHE / "matplotlib"
    tools.light_venv(log, venv, [MATPLOTLIB])
    sys.path[:0] = [str(path) for path in venv.glob("lib/python*/site-packages")]


def _pyplot() -> typing.Any:
    """Imports matplotlib when the first plot is drawn, so that `--list` does not need it."""
    import matplotlib

    matplotlib.use("svg")
    matplotlib.rcParams.update({"svg.fonttype": "none", "svg.hashsalt": "ailurus", "font.size": 9, "axes.spines.top": False, "axes.spines.right": False})
    from matplotlib import pyplot

    return pyplot


def bars(file: pathlib.Path, title: str, unit: str, groups: list[str], series: dict[str, list[tuple[float, float, float] | None]]) -> None:
    """Draws one bar per subject for each group: the median, with a whisker from the minimum to the
    maximum.
    """
    figure, axes = _pyplot().subplots(figsize=(7.6, 3.2), layout="constrained")
    width = 0.8 / max(1, len(series))
    for at, (name, found) in enumerate(series.items()):
        for group, value in enumerate(found):
            if value is None:
                continue
            middle, low, high = value
            place = group - 0.4 + width * (at + 0.5)
            label = NAMES[name] if group == next(i for i, v in enumerate(found) if v) else None
            axes.bar(place, middle, width * 0.9, color=COLOURS.get(name), label=label, yerr=[[middle - low], [high - middle]], capsize=2)
    axes.set_xticks(range(len(groups)), groups)
    _finish(figure, axes, file, title, unit)


def _finish(figure: typing.Any, axes: typing.Any, file: pathlib.Path, title: str, unit: str) -> None:
    axes.set_title(title, loc="left")
    axes.set_ylabel(unit)
    axes.grid(axis="y", linewidth=0.4)
    axes.set_axisbelow(True)
    if axes.get_legend_handles_labels()[0]:
        axes.legend(frameon=False, loc="upper left", bbox_to_anchor=(1, 1))
    figure.savefig(file, metadata={"Date": None})
    _pyplot().close(figure)


def whisker(found: list[float]) -> tuple[float, float, float] | None:
    """Returns median, minimum and maximum for `bars`."""
    return (statistics.median(found), min(found), max(found)) if found else None
