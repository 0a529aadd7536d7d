"""Plots as SVG files. They contain text as text and no time stamps, so that files differ only if
their data differs.
"""

import pathlib
import statistics
import typing

COLOURS = {"ailurus": "#c8553d", "ailurus-direct": "#e29578", "kafka": "#33658a", "krabka": "#55a630", "null": "#8d99ae"}
NAMES = {"ailurus": "Ailurus", "kafka": "Kafka", "krabka": "Krabka", "null": "null broker"}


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


def lines(file: pathlib.Path, title: str, unit: str, across: str, series: dict[str, list[tuple[float, float]]], ticks: list[str] | None = None) -> None:
    """Draws lines over seconds or over named steps. The scale is logarithmic, because times differ
    by several powers of ten.
    """
    figure, axes = _pyplot().subplots(figsize=(7.6, 3.2), layout="constrained")
    for name, points in series.items():
        subject, _, klass = name.partition(" ")
        style = "--" if klass == "cached" else "-"
        label = ", ".join(filter(None, (NAMES[subject], klass)))
        axes.plot(*zip(*points), style, color=COLOURS.get(subject), label=label, marker="o" if ticks else None, markersize=3, linewidth=1.3)
    axes.set_yscale("log")
    axes.yaxis.set_major_formatter("{x:,g}")
    axes.set_xlabel(across)
    if ticks:
        axes.set_xticks(range(len(ticks)), ticks)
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
