"""The command line of `compat/run`, as a suite gets it in each of its processes."""

import dataclasses
import json
import os
import pathlib
import random
import sys
import typing
from collections.abc import Collection, Sequence

from . import cluster, tools

#: The hosts of a cluster with three brokers.
LOOPBACK = ("127.0.0.1",) * 3


@dataclasses.dataclass(frozen=True)
class Options:
    """The flags of `compat/run`, which its help describes. Paths are absolute."""

    bin: pathlib.Path
    previous: pathlib.Path | None
    shards: int
    full: bool
    oracle: bool
    #: Empty without the flag.
    only: list[str]
    #: 0 without the flag.
    rounds: int
    seed: int | None
    #: The settings that a client suite gives its broker, with that of `--direct`.
    settings: dict[str, str]

    @classmethod
    def decode(cls, text: str) -> Options:
        """Returns the options that `call` has passed to this process."""
        fields = json.loads(text)
        return cls(**fields | {name: pathlib.Path(fields[name]) for name in ("bin", "previous") if fields[name]})

    def call(
        self,
        out: typing.TextIO,
        function: str,
        *,
        timeout: float,
        python: object = sys.executable,
        prefix: Sequence[str] = (),
        folders: Sequence[pathlib.Path] = (),
        **variables: str,
    ) -> None:
        """Calls `MODULE:FUNCTION` with these options in a new process of the interpreter `python`.

        The process imports from `folders` and compat. `prefix` is a command that runs it, such as
        `unshare`. After `timeout`, it is killed together with its brokers and clients.
        """
        encoded = json.dumps(dataclasses.asdict(self), default=str)
        path = os.pathsep.join(map(str, [*folders, tools.COMPAT]))
        command = [*prefix, python, "-u", "-P", "-m", "driver", function, encoded]
        tools.run(out, *command, cwd=None, timeout=timeout, PYTHONPATH=path, **variables)

    def with_rounds(self, short: int, full: int) -> Options:
        """Returns these options with a suite's default for `--rounds`."""
        return dataclasses.replace(self, rounds=self.rounds or (full if self.full else short))

    def draw_seed(self) -> int:
        """Returns the value of `--seed`, or else a new random seed."""
        return random.randrange(1 << 32) if self.seed is None else self.seed

    def select(self, names: Collection[str]) -> list[str]:
        """Returns the names in `--only`, or else all of `names`. Fails for an unknown name."""
        if unknown := [name for name in self.only if name not in names]:
            raise tools.Failed(f"--only has no {', '.join(unknown)}; there are {', '.join(names)}")
        return self.only or list(names)

    def cluster(self, name: str, settings: dict[str, str], hosts: Sequence[str] = LOOPBACK) -> cluster.Cluster:
        """Returns a cluster of the tested program, which `cluster.started` runs."""
        return cluster.of_ailurus(self.bin, cluster.Wish(name, settings), list(hosts), self.shards, sys.stdout)
