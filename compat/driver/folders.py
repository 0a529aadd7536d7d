"""The suites that folders of compat declare, each in its file `suites.py`.

`compat/run` imports these files, so they import no client. A suite's checks run in a process of
their own, with the interpreter that has its clients: see `Options.call`.
"""

import argparse
import dataclasses
import importlib
import typing
from collections.abc import Callable

from . import brokers, suites, tools
from .options import Options

Prepare = Callable[[typing.TextIO], object]
Check = Callable[[Options, typing.TextIO], None]


@dataclasses.dataclass(kw_only=True)
class FolderSuite(suites.Suite):
    """A suite that starts its own brokers. Lines of its log that begin with `result: ` are shown."""

    owns_broker = True
    install: Prepare | None
    check: Check
    runs_kafka: bool

    def prepare(self, out: typing.TextIO) -> None:
        if self.install:
            self.install(out)

    def run(self, broker: brokers.Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        if options.oracle and not self.runs_kafka:
            raise tools.Failed("this suite tests only Ailurus, so it has no oracle")
        parsed = Options(
            bin=broker.program if isinstance(broker, brokers.Ailurus) else brokers.binary(options, out),
            previous=options.previous and options.previous.resolve(),
            shards=options.shards,
            full=options.full,
            oracle=options.oracle,
            only=options.only.split(",") if options.only else [],
            rounds=options.rounds or 0,
            seed=options.seed,
            settings=self.settings,
        )
        self.check(parsed, out)

    def remark(self) -> str:
        return suites._results(self.name)


def suite(name: str, about: str, prepare: Prepare | None = None, *, runs_kafka: bool = False) -> Callable[[Check], FolderSuite]:
    """Declares a function as a suite. `prepare` installs its programs, and is not timed.

    `--oracle` is refused unless the suite `runs_kafka`, beside Ailurus or in its place.
    """
    return lambda check: FolderSuite(name, about, install=prepare, check=check, runs_kafka=runs_kafka)


def all_suites() -> dict[str, suites.Suite]:
    """Returns the suites of driver/suites.py and then those of the other folders, by name."""
    found = dict(suites.ALL)
    for file in sorted(tools.COMPAT.glob("*/suites.py")):
        if file.parent.name == __package__:
            continue
        module = importlib.import_module(f"{file.parent.name}.suites")
        declared = [value for value in vars(module).values() if isinstance(value, suites.Suite)]
        if not declared:
            raise tools.Failed(f"{file} declares no suite")
        for each in declared:
            if found.setdefault(each.name, each) is not each:
                raise tools.Failed(f"{file} declares a second suite with the name {each.name}")
    return found
