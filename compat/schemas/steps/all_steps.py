"""Tests the schema registry with real clients and with faults. ../README.md describes the steps."""

import functools
import random

from driver import cluster as clusters
from driver.checks import run_step
from driver.options import Options
from faults import machines

from . import clients, failures, rights
from .records import Exchange
from .site import Site

#: The steps that share one cluster without credentials.
EXCHANGES = {"evolution": Exchange.evolve, "descriptors": Exchange.compare_descriptors, "validation": Exchange.validate}
STEPS = [*EXCHANGES, "rights", "faults"]


def main(options: Options) -> None:
    steps, seed = options.select(STEPS), options.draw_seed()
    print("seed", seed)
    random.seed(seed)
    if options.full:
        machines.create_bridge()
    with clients.running() as libraries:
        if names := [name for name in EXCHANGES if name in steps]:
            site = Site("schemas", {}, options)
            with clusters.started(site.cluster):
                site.cluster.wait_formed()
                for name in names:
                    run_step(name, functools.partial(EXCHANGES[name], Exchange(site, libraries)))
        if "rights" in steps:
            run_step("rights", lambda: rights.check(options, libraries))
    if "faults" in steps:
        run_step("faults", lambda: failures.check(options))
