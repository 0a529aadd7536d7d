"""Draws a timeline as SVG: time runs to the right, a shard is a row, and a partition is a bar."""

import itertools
import typing

from timeline import Place, Placement, Timeline

WIDTH, LEFT, RIGHT, TOP = 960, 130, 20, 148
ROW, BROKER_GAP = 28, 14
COLORS = "#2563a8 #c2570c #2e7d32 #b92d3a #7048a8 #795548 #b5358a #00808c #455a64 #827717 #283593 #a06a00 #00594a #7b1f45".split()

T = typing.TypeVar("T")


def draw(timeline: Timeline) -> str:
    picture = Picture(timeline)
    height = picture.bottom + 30
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" font-family="sans-serif" font-size="12">',
        "<!-- Written by `compat/run balance`; see compat/README.md. -->",
        _box(0, WIDTH, 0, height, "#fff"),
        _text(12, 24, "Partitions over time, while clients write and read", 'font-size="15" font-weight="bold"'),
        _text(WIDTH - RIGHT, 24, "numbered bar: a partition; grey: an active shard without one", 'text-anchor="end" fill="#555"'),
        *picture.shards(),
        *picture.partitions(),
        *picture.times(),
        "</svg>\n",
    ]
    return "\n".join(lines)


class Picture:
    """The layout of a timeline. The public methods yield SVG elements."""

    def __init__(self, timeline: Timeline):
        self.timeline = timeline
        rows = sorted({place for _, it in timeline.placements for place in it.active() + it.places})
        self.tops = {place: TOP + row * ROW + (place.broker - 1) * BROKER_GAP for row, place in enumerate(rows)}
        self.bottom = max(self.tops.values()) + ROW

    def shards(self) -> typing.Iterator[str]:
        for place, top in self.tops.items():
            if place.shard == 0:
                yield _text(12, top + 17, f"broker {place.broker}", 'font-weight="bold"')
            yield _text(LEFT - 8, top + 17, f"shard {place.shard}", 'text-anchor="end" fill="#555"')
            for left, right, _ in self._spans(lambda it: place in it.active()):
                yield _box(left, right, top, ROW - 3, "#e7e9ec")

    def partitions(self) -> typing.Iterator[str]:
        for place, top in self.tops.items():
            for left, right, numbers in self._spans(lambda it: _served(it, place)):
                height = (ROW - 3) / len(numbers)
                for lane, number in enumerate(numbers):
                    yield _box(left, right, top + lane * height, height, COLORS[number])
                    if right - left > 14:
                        yield _text(left + 4, top + (lane + 0.5) * height + 4, number, 'fill="#fff" font-size="11"')

    def times(self) -> typing.Iterator[str]:
        # Each label is lower than the previous one, so that no line crosses a label.
        for (at, step), y in zip(self.timeline.steps, itertools.count(50, 15)):
            yield f'<path d="M{self._x(at):.1f} {y - 11}V{self.bottom}" stroke="#222" stroke-dasharray="3 3"/>'
            yield _text(self._x(at) + 4, y, step, 'fill="#222"')
        for second in range(0, int(self.timeline.end) + 1, 5):
            yield _text(self._x(second), self.bottom + 16, f"{second} s", 'text-anchor="middle" fill="#555"')

    def _spans(self, value_of: typing.Callable[[Placement], T]) -> list[tuple[float, float, T]]:
        """Returns the left edge, the right edge and the value of each period with one true value."""
        runs = itertools.groupby(self.timeline.placements, lambda entry: value_of(entry[1]))
        starts = [(next(entries)[0], value) for value, entries in runs] + [(self.timeline.end, None)]
        return [(self._x(start), self._x(end), value) for (start, value), (end, _) in itertools.pairwise(starts) if value]

    def _x(self, seconds: float) -> float:
        return LEFT + (WIDTH - LEFT - RIGHT) * seconds / self.timeline.end


def _served(placement: Placement, place: Place) -> list[int]:
    return [number for number, at in enumerate(placement.places) if at == place and at.broker in placement.shards]


def _box(left: float, right: float, top: float, height: float, color: str) -> str:
    return f'<rect x="{left:.1f}" y="{top:.1f}" width="{right - left:.1f}" height="{height:.1f}" fill="{color}"/>'


def _text(x: float, y: float, text: object, style: str) -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" {style}>{text}</text>'
