"""The benchmarks that folders of bench declare, each in its file `benchmark.toml`."""

import dataclasses
import pathlib
import tomllib

BENCH = pathlib.Path(__file__).resolve().parents[1]


@dataclasses.dataclass(frozen=True)
class Benchmark:
    """A benchmark whose program is the function `main` in the file `benchmark.py` of its folder."""

    folder: str
    name: str
    #: The approximate duration on two cores, without builds.
    minutes: int
    about: str
    #: Whether docs/benchmarks-details.md has a generated part with this name.
    has_table: bool = True


ALL = [Benchmark(file.parent.name, **tomllib.loads(file.read_text())) for file in sorted(BENCH.glob("*/benchmark.toml"))]
