"""Tests the schema registry with real clients and with faults. compat/README.md describes the steps."""

import argparse
import functools
import pathlib
import random
import sys
import time
from collections.abc import Callable

from driver import cluster as clusters
from driver import tools
from faults import machines

from . import clients, failures, rights
from .records import Exchange
from .site import Site

#: The steps that share one cluster without credentials.
EXCHANGES = {"evolution": Exchange.evolve, "descriptors": Exchange.compare_descriptors, "validation": Exchange.validate}
STEPS = [*EXCHANGES, "rights", "faults"]


def run_step(name: str, step: Callable[[], str]) -> None:
    """Runs a step, and prints its summary."""
    begun = time.monotonic()
    print(f"result: {name}: {step()}")
    print(f"{name} passed in {time.monotonic() - begun:.1f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--shards", type=int, required=True)
    parser.add_argument("--rounds", type=int, required=True)
    parser.add_argument("--only", nargs="+", choices=STEPS, default=STEPS)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    parser.add_argument("--machines", action="store_true", help="faults: with cuts of the network; needs namespaces of its own")
    options = parser.parse_args()
    print("seed", options.seed)
    random.seed(options.seed)
    if options.machines:
        machines.create_bridge()
    with clients.running() as libraries:
        if names := [name for name in EXCHANGES if name in options.only]:
            site = Site("schemas", {}, options)
            with clusters.started(site.cluster):
                site.cluster.wait_formed()
                for name in names:
                    run_step(name, functools.partial(EXCHANGES[name], Exchange(site, libraries)))
        if "rights" in options.only:
            run_step("rights", lambda: rights.check(options, libraries))
    if "faults" in options.only:
        run_step("faults", lambda: failures.check(options))


if __name__ == "__main__":
    try:
        main()
    except tools.Failed as failure:
        sys.exit(str(failure))
