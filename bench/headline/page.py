"""The tables and plots of docs/benchmarks.md and of the README, from the raw data."""

import pathlib
import statistics

import parts
import plots

from . import targets
from .results import Results

NO_RUN = "**`cargo xtask bench headline` has no recorded run.**\n"
#: The titles of the values.
TITLES = {
    "mb_per_s": "MB/s",
    "first_mb_per_s": "first 10 s, MB/s",
    "consumed_mb_per_s": "consumed, MB/s",
    "cpu_s_per_gb": "CPU, s/GB",
    "disk_per_byte": "disk bytes per byte",
    "peak_resident_mib": "peak resident, MiB",
    "disk_read_mb": "read from the disk, MB",
    "publish_p50_ms": "publish p50, ms",
    "publish_p99_ms": "publish p99, ms",
    "end_to_end_p50_ms": "end-to-end p50, ms",
    "end_to_end_p99_ms": "end-to-end p99, ms",
    "mb_per_s_12": "12 partitions, MB/s",
    "mb_per_s_100": "100 partitions, MB/s",
    "usual_p99_ms": "usual p99, ms",
    "new_p99_ms": "new broker, ms",
    "deleted_p99_ms": "after a deletion, ms",
    "erasing_p99_ms": "during its erasure, ms",
    "idle_percent": "CPU of one broker, % of a core",
    "seconds": "without writes, s",
}
SUSTAINED = ("mb_per_s", "first_mb_per_s", "consumed_mb_per_s", "cpu_s_per_gb", "disk_per_byte", "peak_resident_mib")
#: The figures and the columns of each table, by the name of its part.
TABLES = {
    "rate": (("rate",), SUSTAINED),
    "three": (("three",), SUSTAINED),
    "latency": (("latency",), ("publish_p50_ms", "publish_p99_ms", "end_to_end_p50_ms", "end_to_end_p99_ms", "cpu_s_per_gb")),
    "loads": (("tools", "caching", "large", "wide"), ("mb_per_s", "consumed_mb_per_s", "cpu_s_per_gb")),
    "backlog": (("backlog",), ("mb_per_s", "cpu_s_per_gb", "disk_read_mb")),
    "capped": (("capped", "capped-three"), ("mb_per_s_12", "mb_per_s_100", "usual_p99_ms", "new_p99_ms", "deleted_p99_ms", "erasing_p99_ms")),
    "shards": (("idle", "shards"), ("idle_percent", "cpu_s_per_gb")),
    "failover": (("failover",), ("seconds",)),
}
#: The value, the title and the unit of each plot of the figure `rate`, by the name of its file.
PLOTS = {
    "rate.svg": ("mb_per_s", "Highest acknowledged rate of the ordinary load", "MB/s"),
    "cpu.svg": ("cpu_s_per_gb", "The broker's CPU time at that rate", "s/GB"),
}
#: The title, the figure, the case and the value of each row in the README.
README = [
    ("highest rate, MB/s", "rate", "100 partitions", "mb_per_s"),
    ("CPU time at that rate, s/GB", "rate", "100 partitions", "cpu_s_per_gb"),
    ("bytes written to the disk per byte", "rate", "100 partitions", "disk_per_byte"),
    ("publish p99 at 20 MB/s, ms", "latency", "20 MB/s", "publish_p99_ms"),
    ("a consumer that is 1 GB behind, MB/s", "backlog", "1 GB behind", "mb_per_s"),
    ("failover after a dead process, s", "failover", "a dead process", "seconds"),
    ("failover after a dead machine, s", "failover", "a dead machine", "seconds"),
]
#: The values in which a better Kafka is listed, and the factor from which on it is.
COMPARED = ("mb_per_s", "cpu_s_per_gb", "disk_per_byte", "publish_p50_ms", "publish_p99_ms", "end_to_end_p99_ms", "seconds")
LOSS_MIN = 1.05


def write(results: Results, folder: pathlib.Path) -> pathlib.Path:
    """Draws the plots in `folder`, and returns the page with the tables. Only the results in
    docs/benchmarks go to the documents.
    """
    texts = {f"headline-{name}": text for name, text in render(results).items()}
    if results.rows("rate"):
        for file, (key, title, unit) in PLOTS.items():
            cases = results.cases("rate")
            series = {name: [plots.whisker(results.values("rate", case, name, key)) for case in cases] for name in _subjects(results, "rate") if name != "fio"}
            plots.bars(folder / file, title, unit, cases, series)
    if folder != parts.RESULTS:
        (folder / "tables.md").write_text("\n".join(f"## {name}\n\n{text}" for name, text in texts.items()))
        return folder / "tables.md"
    for name, text in texts.items():
        parts.replace(name, text)
    return parts.PAGE


def render(results: Results) -> dict[str, str]:
    """Returns the text of each part."""
    texts = {name: _table(results, figures, keys) for name, (figures, keys) in TABLES.items()}
    if results.rows("rate"):
        texts["rate"] += "".join(f"\n![{title}](benchmarks/{file})\n" for file, (_, title, _) in PLOTS.items())
    others = {"losses": _losses, "goals": _goals, "origin": _origin, "readme": _readme}
    return texts | {name: text(results) if results.figures else NO_RUN for name, text in others.items()}


def _number(value: float | None) -> str:
    """Formats a value with three digits, or with all before the point."""
    if value is None:
        return "not measured"
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def _spread(values: list[float]) -> str:
    if not values:
        return ""
    low, high = _number(min(values)), _number(max(values))
    return _number(statistics.median(values)) + (f" ({low}..{high})" if low != high else "")


def _subjects(results: Results, figure: str) -> list[str]:
    return [name for name in plots.NAMES if any(row["subject"] == name for row in results.rows(figure))]


def _table(results: Results, figures: tuple[str, ...], keys: tuple[str, ...]) -> str:
    lines, notes = [], []
    for figure in figures:
        if not results.rows(figure):
            notes.append(f"**`{figure}` has no recorded run.**\n")
        for case in dict.fromkeys(row["case"] for row in results.rows(figure)):
            for name in _subjects(results, figure):
                cells = [_spread(results.values(figure, case, name, key)) for key in keys]
                if any(cells):
                    lines.append([case, plots.NAMES[name], *cells])
                if 0 in results.values(figure, case, name, "deleted_records"):
                    notes.append(f"With {case}, {plots.NAMES[name]} ended a window before its retention began.\n")
    table = [parts.table(["case", "subject", *(TITLES[key] for key in keys)], lines)] if lines else []
    return "\n".join(table + notes)


def _losses(results: Results) -> str:
    lines = []
    compared = [(figure, key) for figures, keys in TABLES.values() for figure in figures for key in keys if key in COMPARED]
    for figure, key in compared:
        for case in results.cases(figure):
            ours, kafka = (results.median(figure, case, name, key) for name in ("ailurus", "kafka"))
            if ours and kafka and (kafka / ours if key == "mb_per_s" else ours / kafka) > LOSS_MIN:
                lines.append([f"`{figure}`: {case}", TITLES[key], _number(ours), _number(kafka)])
    return parts.table(["case", "value", "Ailurus", "Kafka"], lines) if lines else "There is no such value in the recorded run.\n"


def _goals(results: Results) -> str:
    def cells(goal: targets.Goal) -> list[str]:
        return [goal.what, f"{'>=' if goal.is_minimum else '<='} {goal.limit:g}", _number(goal.worst()), parts.VERDICTS[goal.is_reached()]]

    return parts.table(["goal", "limit", "worst case", "result"], map(cells, targets.of(results)))


def _origin(results: Results) -> str:
    runs: dict[str, list[str]] = {}
    for figure, entry in results.figures.items():
        peers = "".join(f", {plots.NAMES[name]} {entry['versions'][name]}" for name in ("kafka", "krabka") if name in entry["versions"])
        runs.setdefault(f"`--repeats {entry['repeats']}` on {entry['machine']}. Ailurus {entry['commit']}{peers}.", []).append(f"`{figure}`")
    sentences = [f"{', '.join(figures)}: {run}" if len(runs) > 1 else run for run, figures in runs.items()]
    return f"<sub>{' '.join(sentences)} [Raw data](benchmarks/raw/headline.json).</sub>\n"


def _readme(results: Results) -> str:
    lines = [[title, *(_number(results.median(figure, case, name, key)) for name in ("ailurus", "kafka"))] for title, figure, case, key in README]
    return parts.table(["", "Ailurus", "Kafka"], lines)
